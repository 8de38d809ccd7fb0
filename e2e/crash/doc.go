// Package crash tests that a node which is short of disk space loses nothing if it is killed, or loses power, at any
// step of a snapshot, a compaction, an install or a rebuild.
//
// Each scenario runs once on a disk of package disk, which captures an image before every operation that creates,
// links, renames, removes or syncs a file. A node is then started on what a kill or a power cut leaves of each image.
//
//	go test ./e2e/crash -every 1 -timeout 1h    all steps
//	go test ./e2e/crash -every 20               a sample
package crash
