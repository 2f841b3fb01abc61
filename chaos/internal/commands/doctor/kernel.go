package doctor

import (
	"compress/gzip"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// needNFQUEUE lists the uses of NFQUEUE. Partitions work without it.
const needNFQUEUE = "in containers, private copies of compose projects, and the faults that delay, lose or change packets"

// kernel is what the lab can see of the kernel on which it runs. A Mac has none of these files, and a container lacks some.
type kernel struct {
	release string
	root    fs.FS
}

func ownKernel() kernel {
	var uts unix.Utsname
	_ = unix.Uname(&uts) // an empty release is not that of an engine
	return kernel{unix.ByteSliceToString(uts.Release[:]), os.DirFS("/")}
}

// judge returns the findings about the Docker daemon's kernel, which it can inspect only if the lab runs on the same one. It compares their
// releases, because a daemon in a virtual machine, as with Docker Desktop, has a local socket too.
func (k kernel) judge(ofEngine string, isLocal bool) []Finding {
	if isLocal && ofEngine == k.release {
		return []Finding{k.nfqueue()}
	}
	return []Finding{{Check: "Docker host kernel", Found: ofEngine + ", not visible from here",
		Effect: "not checked: NFQUEUE, which only these need: " + needNFQUEUE}}
}

// read returns an empty string for a file that the lab cannot see.
func (k kernel) read(path string) string {
	text, _ := fs.ReadFile(k.root, path)
	return string(text)
}

// config returns the options with which the kernel was built, or an empty string.
func (k kernel) config() string {
	reader, err := gzip.NewReader(strings.NewReader(k.read("proc/config.gz")))
	if err != nil {
		return k.read("boot/config-" + k.release)
	}
	text, _ := io.ReadAll(reader)
	return string(text)
}

// nfqueue looks for the module that lets a program delay packets. The kernel loads it at its first use, so only the list of all modules
// or the kernel's options can show that it is missing.
func (k kernel) nfqueue() Finding {
	const module, option = "/nfnetlink_queue.ko", "CONFIG_NETFILTER_NETLINK_QUEUE"
	_, notLoaded := fs.Stat(k.root, "proc/net/netfilter/nfnetlink_queue")
	modules := k.read("lib/modules/" + k.release + "/modules.dep")
	builtIn := k.read("lib/modules/" + k.release + "/modules.builtin")
	config := k.config()

	f := Finding{Check: "NFQUEUE", Effect: "only these need it: " + needNFQUEUE}
	switch {
	case notLoaded == nil:
		f.Found = "loaded"
	case strings.Contains(modules, module):
		f.Found = "available"
	case strings.Contains(builtIn, module) || strings.Contains(config, option+"=y"):
		f.Found = "built in"
	case modules != "" || config != "" && !strings.Contains(config, option+"=m"):
		f.Found = "not found"
		f.Effect = "these do not work: " + needNFQUEUE
		f.Mend = "install the module and run modprobe nfnetlink_queue, or use a kernel with " + option
	default:
		f.Found = "unknown"
		f.Effect = "the kernel modules are not visible; only these need it: " + needNFQUEUE
	}
	f.Found += ", kernel " + k.release
	return f
}
