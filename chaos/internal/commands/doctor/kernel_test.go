package doctor

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func kernelWith(path, text string) kernel {
	return kernel{"6.1", fstest.MapFS{path: {Data: []byte(text)}}}
}

func TestNFQUEUEIsMissingOnlyIfTheKernelShowsIt(t *testing.T) {
	for _, c := range []struct{ path, text, want string }{
		{"proc/net/netfilter/nfnetlink_queue", "", "loaded"},
		{"lib/modules/6.1/modules.dep", "kernel/net/netfilter/nfnetlink_queue.ko.xz:\n", "available"},
		{"lib/modules/6.1/modules.dep", "kernel/fs/fuse/fuse.ko:\n", "not found"},
		{"boot/config-6.1", "# CONFIG_NETFILTER_NETLINK_QUEUE is not set\n", "not found"},
		{"boot/config-6.1", "CONFIG_NETFILTER_NETLINK_QUEUE=y\n", "built in"},
		{"boot/config-6.1", "CONFIG_NETFILTER_NETLINK_QUEUE=m\n", "unknown"},
		{"proc/modules", "fuse 1 0\n", "unknown"},
	} {
		f := kernelWith(c.path, c.text).nfqueue()
		if !strings.HasPrefix(f.Found, c.want) || (f.Mend != "") != (c.want == "not found") {
			t.Errorf("%+v gives %+v", c, f)
		}
	}
}

func TestTheKernelOfTheLabDoesNotSpeakForThatOfAnotherMachine(t *testing.T) {
	lacking := kernelWith("boot/config-6.1", "CONFIG_NET=y\n")
	for _, c := range []struct {
		engine           string
		isLocal, advises bool
	}{
		{"6.1", true, true},
		{"6.1", false, false},
		{"6.10-linuxkit", true, false},
	} {
		said := fmt.Sprint(lacking.judge(c.engine, c.isLocal))
		if strings.Contains(said, "modprobe") != c.advises {
			t.Errorf("%+v gives %s", c, said)
		}
	}
}
