//go:build !linux

package tuning

// ThrottleSysmon is an optimisation that this system does not offer.
func ThrottleSysmon() {}
