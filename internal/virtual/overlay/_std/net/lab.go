package net

import "runtime"

// labInterfaces returns the interface with this index, or all for zero.
func labInterfaces(index int) (found []Interface) {
	for _, ifi := range []Interface{
		{Index: 1, MTU: 65536, Name: "lo", Flags: FlagUp | FlagLoopback | FlagRunning},
		{Index: 2, MTU: 1500, Name: "eth0", Flags: FlagUp | FlagRunning, HardwareAddr: append(HardwareAddr{2, 0}, labIP().To4()...)},
	} {
		if index == 0 || index == ifi.Index {
			found = append(found, ifi)
		}
	}
	return found
}

func labIP() IP {
	a := runtime.LabAddress
	return IPv4(byte(a>>24), byte(a>>16), byte(a>>8), byte(a))
}

// labAddresses returns the address of an interface, or of all for nil.
func labAddresses(ifi *Interface) []Addr {
	all := []Addr{&IPNet{IP: IPv4(127, 0, 0, 1), Mask: CIDRMask(8, 32)}, &IPNet{IP: labIP(), Mask: CIDRMask(16, 32)}}
	if ifi == nil {
		return all
	}
	return all[ifi.Index-1 : ifi.Index]
}
