//go:build !linux

package main

// calmSysmon is an optimisation that this system does not offer.
func calmSysmon() {}
