package server

import (
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/julienschmidt/httprouter"
)

const (
	backupPath = "/__pyraft/snapshot/data"
	eventsPath = "/__pyraft/events"
	peerPrefix = "/__pyraft/peer/"
	labPrefix  = "/__pyraft/lab/"
	keysPath   = "/v1/kv"
	keysPrefix = "/v1/kv/"
)

// actionsOfRoutes has the routes that are not only for operators, so a new route is closed to the other tokens. HEAD is like GET.
var actionsOfRoutes = map[string]action{
	"GET /{key}": nameKeys, "PUT /{key}": nameKeys, "DELETE /{key}": nameKeys,
	"GET /v1/kv/{key}": nameKeys, "PUT /v1/kv/{key}": nameKeys, "DELETE /v1/kv/{key}": nameKeys, "POST /v1/renew/{key}": nameKeys,
	"GET /v1/kv": nameKeys, "DELETE /v1/kv": nameKeys, "GET /v1/watch": nameKeys, "DELETE /v1/watch": nameKeys, "POST /v1/txn": nameKeys,
	"POST /v1/batch": nameKeys,
	"GET /metrics":   readMetrics,
}

// handle registers a route. `route` is its name in the metrics and in openapi.json.
func (s *Server) handle(router *httprouter.Router, method, path, route string, serve func(*exchange, httprouter.Params) *failure) {
	needs := actionsOfRoutes[method+" "+route]
	if openPaths[path] {
		needs = checkHealth
	}
	if s.lab != nil {
		serve = s.loggingFirstRequest(method, route, serve)
	}
	methods := []string{method}
	if method == http.MethodGet {
		methods = append(methods, http.MethodHead)
	}
	for _, method := range methods {
		metrics := new(series)
		router.Handle(method, path, func(w http.ResponseWriter, _ *http.Request, matched httprouter.Params) {
			x := w.(*exchange)
			x.route, x.series = route, metrics
			f := x.rights.permit(needs, "")
			if f == nil {
				f = serve(x, matched)
			}
			if f != nil {
				s.fail(x, f)
			}
		})
	}
	s.routeNames = append(s.routeNames, method+" "+route)
}

// loggingFirstRequest tells raftlab that a route was used, so that it can list the others.
func (s *Server) loggingFirstRequest(method, route string, serve func(*exchange, httprouter.Params) *failure) func(*exchange, httprouter.Params) *failure {
	logOnce := sync.OnceFunc(func() { s.log.Info("lab: first request", "route", method+" "+route) })
	return func(x *exchange, matched httprouter.Params) *failure {
		if x.r.Method == method { // a HEAD leaves out most of a GET
			logOnce()
		}
		return serve(x, matched)
	}
}

// isReserved reports whether a decoded path belongs to a system route and not to a key. /%5f_pyraft/peers is also reserved,
// because it decodes to /__pyraft/peers.
func isReserved(path string) bool {
	switch path {
	case "", "/", "*", "/livez", "/healthz", "/readyz", "/readyz/leader", "/metrics", "/version", "/favicon.ico", "/robots.txt", "/__pyraft", "/v1":
		return true
	}
	return strings.HasPrefix(path, "/__pyraft/") || strings.HasPrefix(path, "/v1/")
}

// dispatch asks one of two routers, because httprouter v1.3.0 does not allow the route /:key beside /healthz. The router of the keys gets
// the path as the client has written it, so that the key a%2Fb is one segment of the path.
func (s *Server) dispatch(x *exchange) {
	switch path := x.r.URL.Path; {
	case s.lab != nil && strings.HasPrefix(path, labPrefix):
		x.route = labPrefix
		if f := x.rights.permit(operate, ""); f != nil {
			s.fail(x, f)
			return
		}
		s.lab.ServeHTTP(x, x.r)
	case isReserved(path):
		s.system.ServeHTTP(x, x.r)
	default:
		r := x.r
		escaped := escapedPath(r.URL)
		if escaped != path {
			r = &http.Request{Method: r.Method, URL: &url.URL{Path: escaped}}
		}
		s.short.ServeHTTP(x, r)
	}
}

// escapedPath is like URL.EscapedPath, but keeps each %2F. URL.EscapedPath turns it into / if the client has left another character
// unescaped, such as | (validEncoded in net/url).
func escapedPath(u *url.URL) string {
	if u.RawPath == "" {
		return u.EscapedPath()
	}

	segments := strings.Split(u.RawPath, "/")
	for i, segment := range segments {
		decoded, _ := url.PathUnescape(segment) // net/http has refused a path that cannot be decoded
		segments[i] = url.PathEscape(decoded)
	}
	return strings.Join(segments, "/")
}

// newRouter returns a router without routes. It sends no redirects, because many clients lose the body of a redirected PUT.
func (s *Server) newRouter(notFound http.HandlerFunc) *httprouter.Router {
	router := httprouter.New()
	router.RedirectTrailingSlash = false
	router.RedirectFixedPath = false
	router.HandleMethodNotAllowed = true
	router.HandleOPTIONS = true
	router.GlobalOPTIONS = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	router.NotFound = notFound
	router.MethodNotAllowed = http.HandlerFunc(s.noSuchMethod)
	return router
}

// shortRoutes returns a router for the keys without a prefix, such as /color.
func (s *Server) shortRoutes() *httprouter.Router {
	router := s.newRouter(func(w http.ResponseWriter, _ *http.Request) {
		s.fail(w.(*exchange), refuse(http.StatusNotFound, "not_found", "no such route; for a key that contains /, escape each / as %%2F, or use /v1/kv/…"))
	})
	s.keyRoutes(router, "/:key", "/{key}", s.keys.putValue, url.PathUnescape)
	return router
}

// keyRoutes registers the methods of a key. The function `decode` finds the key in the part of the path that the router matched.
func (s *Server) keyRoutes(router *httprouter.Router, path, route string, put keyMethod, decode func(string) (string, error)) {
	s.handle(router, http.MethodGet, path, route, s.withKey(readKeys, s.keys.readKey, decode))
	s.handle(router, http.MethodPut, path, route, s.withKey(writeKeys, put, decode))
	s.handle(router, http.MethodDelete, path, route, s.withKey(writeKeys, s.keys.deleteKey, decode))
}

// withKey serves a route whose path has a key. The rights are those for the decoded key, so its spelling does not matter.
func (s *Server) withKey(needs action, serve keyMethod, decode func(string) (string, error)) func(*exchange, httprouter.Params) *failure {
	return func(x *exchange, matched httprouter.Params) *failure {
		key, err := decode(matched[0].Value)
		if err != nil {
			return refuse(http.StatusBadRequest, "bad_key", "the key cannot be decoded: %v", err)
		}

		f := x.rights.permit(needs, key)
		if f != nil {
			return f
		}
		s.keys.serve(x, key, serve)
		return nil
	}
}

// withoutSlash finds the key in a match of *key.
func withoutSlash(matched string) (string, error) { return matched[1:], nil }

// systemRoutes returns a router for all reserved paths, and for the keys below /v1/kv/.
func (s *Server) systemRoutes() *httprouter.Router {
	router := s.newRouter(s.noSuchRoute)
	register := func(method, path, route string, serve func(*exchange) *failure) {
		s.handle(router, method, path, route, func(x *exchange, _ httprouter.Params) *failure { return serve(x) })
	}
	get := func(path string, serve func(*exchange) *failure) { register(http.MethodGet, path, path, serve) }
	get("/", s.page.serveHome)
	get("/livez", s.health.serveAlive)
	get("/healthz", s.health.serveAlive)
	get("/readyz", s.health.serveReady)
	get("/readyz/leader", s.health.readyLeader)
	get("/metrics", s.health.serveMetrics)
	get("/version", s.health.serveVersion)
	get("/robots.txt", s.health.robots)
	get(descriptionPath, s.serveDescription)
	get(IdentityPath, s.admin.identity)
	get("/__pyraft/peers", s.admin.peers)
	get("/v1/status", s.health.status)
	get("/__pyraft/status", s.health.status)
	get(eventsPath, s.admin.serveEvents)
	get(backupPath, s.admin.serveBackup)
	get(viewPath, s.page.view)
	get(livePath, s.page.serveLive)
	get(keysPath, s.keys.list)
	register(http.MethodDelete, keysPath, keysPath, s.keys.deletePrefix)
	s.keyRoutes(router, keysPrefix+"*key", "/v1/kv/{key}", s.keys.putAnyValue, withoutSlash)
	s.handle(router, http.MethodPost, renewPrefix+"*key", "/v1/renew/{key}", s.withKey(writeKeys, s.keys.renewKey, withoutSlash))
	register(http.MethodGet, watchPath, watchPath, s.keys.watchKeys)
	register(http.MethodDelete, watchPath, watchPath, s.keys.endWatches)
	register(http.MethodPost, txnPath, txnPath, s.keys.transact)
	register(http.MethodPost, batchPath, batchPath, s.serveBatch)
	register(http.MethodPost, "/__pyraft/snapshot", "/__pyraft/snapshot", s.admin.takeSnapshot)
	register(http.MethodPost, "/__pyraft/leader", "/__pyraft/leader", s.admin.transfer)

	// The wildcard *address also matches an address that contains a slash. The reply is then 400 bad_address and not 404.
	const route = "/__pyraft/peer/{address}"
	register(http.MethodPut, peerPrefix+"*address", route, s.admin.addPeer)
	register(http.MethodDelete, peerPrefix+"*address", route, s.admin.removePeer)
	return router
}

func (s *Server) noSuchRoute(w http.ResponseWriter, r *http.Request) {
	x := w.(*exchange)
	if r.Method == http.MethodPut || r.Method == http.MethodDelete {
		x.Header()["Allow"] = []string{""} // an empty Allow header means that the path allows no method (RFC 9110 §10.2.1)
		s.fail(x, reservedName(r.URL.Path))
		return
	}
	s.fail(x, refuse(http.StatusNotFound, "not_found", "no such route"))
}

// noSuchMethod names the methods that a route allows.
func (s *Server) noSuchMethod(w http.ResponseWriter, r *http.Request) {
	x := w.(*exchange)
	allowed := x.Header().Get("Allow") // set by httprouter

	// A path such as /version may be meant as a key. With any other, advice to write a key would make a wrong request succeed.
	name := strings.TrimPrefix(r.URL.Path, "/")
	resemblesKey := name != "" && !strings.Contains(name, "/")
	if (r.Method == http.MethodPut || r.Method == http.MethodDelete) && resemblesKey {
		f := reservedName(r.URL.Path)
		f.message = "this route allows " + allowed + ", and " + f.message
		s.fail(x, f)
		return
	}

	advice := "it allows " + allowed
	if r.Method == http.MethodPost && strings.Contains(allowed, http.MethodPut) { // curl -d sends POST
		advice = "use PUT, as in curl -X PUT"
	}
	s.fail(x, refuse(http.StatusMethodNotAllowed, "method_not_allowed", "method %s is not allowed on this route; %s", r.Method, advice))
}

func reservedName(path string) *failure {
	return refuse(http.StatusMethodNotAllowed, "reserved_name", "this name is reserved; for a key with this name, use %s%s", keysPrefix, strings.TrimPrefix((&url.URL{Path: path}).EscapedPath(), "/"))
}
