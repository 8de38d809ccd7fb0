//go:build !linux

package tuning

// throttleSysmon does nothing, because it relies on timer slack, which only Linux offers.
func throttleSysmon() {}
