package doctor

import (
	"compress/gzip"
	"io"
	"os"
	"regexp"
	"strings"
)

// The tap of an application needs one of two ways to the packets of a bridge: see addTapTable in the agent. The kernel of WSL 2 lacks the
// bridge family of nftables, and newer engines do not load br_netfilter.

var bridgeFamily = regexp.MustCompile(`(?m)^CONFIG_NF_TABLES_BRIDGE=[ym]`)

func bridges() Finding {
	callsIP := true
	for _, setting := range []string{"bridge-nf-call-iptables", "bridge-nf-call-ip6tables"} {
		value, _ := os.ReadFile("/proc/sys/net/bridge/" + setting) // it is missing without the module
		callsIP = callsIP && strings.TrimSpace(string(value)) == "1"
	}
	return bridgesWith(callsIP, kernelConfig())
}

func bridgesWith(callsIP bool, config string) Finding {
	f := Finding{Check: "packets of bridges", Effect: "in containers, the lab can see the messages of an application"}
	switch {
	case callsIP:
		f.Found = "br_netfilter is on"
	case bridgeFamily.MatchString(config):
		f.Found = "nftables has the bridge family"
	case config == "":
		f.Found = "unknown"
		f.Effect = "if a run says that it has not seen the messages of an application, the engine's kernel needs br_netfilter"
	default:
		f.Found = "br_netfilter is off, and nftables lacks the bridge family"
		f.Effect = "in containers, an application has no faults at steps, and a dead consumer may pass"
		f.Mend = "modprobe br_netfilter, and leave net.bridge.bridge-nf-call-iptables and -ip6tables at 1; or use --backend virtual"
	}
	return f
}

// kernelConfig returns the options with which the kernel was built, or an empty string.
func kernelConfig() string {
	packed, err := os.Open("/proc/config.gz")
	if err != nil {
		text, _ := os.ReadFile("/boot/config-" + release())
		return string(text)
	}
	defer packed.Close()

	reader, err := gzip.NewReader(packed)
	if err != nil {
		return ""
	}
	text, _ := io.ReadAll(reader)
	return string(text)
}
