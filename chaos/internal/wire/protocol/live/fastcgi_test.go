//go:build live

package live

import (
	"fmt"
	"net"
	"net/http"
	"net/http/fcgi"
	"path/filepath"
	"strings"
	"testing"
)

const phpShop = `<?php
switch ($_SERVER['REQUEST_METHOD'] . ' ' . explode('/', strtok($_SERVER['REQUEST_URI'], '?'))[1]) {
case 'POST orders':   file_get_contents('php://input'); error_log('Status: 500'); http_response_code(201); echo '{"ok":true}'; break;
case 'DELETE orders': http_response_code(204); break;
case 'GET feed':      echo "Status: 500\r\n\r\n"; flush(); echo 'order 123456703'; break;
case 'GET old':       header('Location: /jobs'); break;
case 'GET crash':     missing();
case 'GET large':     echo str_repeat('x', 200000); break;
default:              echo "[]\n";
}`

// behindNginx returns a relay between nginx and a server of FastCGI, and the URL of nginx.
func behindNginx(t *testing.T, name, server, script, keepConnection string) (*relay, string) {
	r := newRelay(t, name, server)
	h := newHost(t)
	config := h.write("nginx.conf", fmt.Sprintf(`
		daemon off; pid nginx.pid; error_log stderr notice; events {}
		http {
			access_log off;
			client_body_temp_path a; fastcgi_temp_path b; proxy_temp_path c; scgi_temp_path d; uwsgi_temp_path e;
			upstream app { server %s; keepalive 1; }
			server {
				listen %s;
				location / { include /etc/nginx/fastcgi_params; fastcgi_param SCRIPT_FILENAME %s; fastcgi_keep_conn %s; fastcgi_pass app; }
			}
		}`, r.address, h.address, script, keepConnection))
	h.serve("start worker process", "nginx", "-p", h.dir, "-e", "stderr", "-c", config)
	return r, "http://" + h.address
}

func visitShop(r *relay, url string) {
	client := http.DefaultClient
	fetch(client, "POST", url+"/orders?token="+password, strings.NewReader(`{"id":123456701}`))
	fetch(client, "DELETE", url+"/orders/123456702", nil, "Cookie", strings.Repeat(password, 20))
	fetch(client, "GET", url+"/feed", nil)
	r.expect("POST /orders | durable …", "201 to POST /orders | reply durable id=1", "DELETE /orders/ID | durable id=2",
		"204 to DELETE /orders/ID | reply …", "GET /feed", "200 to GET /feed | reply …")
}

func TestFastCGI(t *testing.T) {
	t.Parallel()
	programs := must(filepath.Glob("/usr/sbin/php-fpm*")) // Debian puts the version into the name
	if len(programs) == 0 {
		t.Fatal("php-fpm is not installed")
	}

	h := newHost(t)
	script := h.write("index.php", phpShop)
	config := h.write("fpm.conf", "error_log = "+h.dir+"/log\n[shop]\npm = static\npm.max_children = 2\nlisten = "+h.address+"\n")
	h.serve("ready to handle connections", programs[0], "--nodaemonize", "--force-stderr", "--fpm-config", config)
	client := http.DefaultClient

	t.Run("one connection", func(t *testing.T) {
		r, url := behindNginx(t, "fastcgi-php", h.address, script, "on")
		visitShop(r, url)

		fetch(client, "GET", url+"/old", nil)
		fetch(client, "HEAD", url+"/jobs", nil)
		fetch(client, "GET", url+"/crash", nil)
		r.expect("302 to GET /old | reply", "200 to GET /jobs | reply empty", "200 to HEAD /jobs | reply", "500 to GET /crash | reply")
	})

	t.Run("large, with a connection for each request", func(t *testing.T) {
		r, url := behindNginx(t, "fastcgi-large", h.address, script, "off")
		fetch(client, "POST", url+"/orders", strings.NewReader(strings.Repeat("x", 200_000)+" 123456704"))
		fetch(client, "GET", url+"/large", nil)
		r.expect("POST /orders | durable", "201 to POST /orders | reply durable id=4", "200 to GET /large | reply")
	})

	t.Run("Go", func(t *testing.T) {
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		defer listener.Close()
		go fcgi.Serve(listener, shop())
		visitShop(behindNginx(t, "fastcgi-go", listener.Addr().String(), "none", "on"))
	})
}
