//go:build !linux

package tuning

// throttleSysmon is an optimisation that this system does not offer.
func throttleSysmon() {}
