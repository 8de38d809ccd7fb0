package testenv

// FollowsInSplitMix reports whether SplitMix64 returns next directly after first. That generator reveals its state in
// every number, so tests use this function to show that random values do not come from it.
func FollowsInSplitMix(first, next uint64) bool {
	const increment = 0x9e3779b97f4a7c15
	return splitMixState(next)-splitMixState(first) == increment
}

// splitMixState returns the state from which SplitMix64 has computed z.
func splitMixState(z uint64) uint64 {
	z = (z ^ z>>31 ^ z>>62) * 0x319642b2d24d8ec3
	z = (z ^ z>>27 ^ z>>54) * 0x96de1b173f119089
	return z ^ z>>30 ^ z>>60
}
