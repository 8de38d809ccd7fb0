// Package harness starts whole clusters for the suites in e2e, over real TCP and on real files. At the end of each test,
// it checks that the nodes have the same data.
//
// A suite calls Main from its TestMain, and uses one of two kinds of cluster:
//
//   - Start runs the nodes in the test's process. It is quick, can partition the network, and gives access to the
//     internals of each Member.
//   - StartProcesses runs the real program, and can send signals to each Process. NewProcesses lets a test change the
//     settings first. Such tests are skipped with -short.
//
// Members and processes embed a Client, which sends single requests and never retries them.
//
// A helper belongs here if two suites need it, and otherwise in its suite.
//
//	cluster.go, member.go, options.go   clusters in the test's process
//	processes.go, process.go            clusters of processes
//	versions.go, disks_linux.go         processes that run other releases, or on small disks
//	verified.go, compare.go             the checks at the end of a test
//	client.go, requests.go              requests to one node
//	proxy.go, provider.go               proxies, and a provider of embeddings
//	program.go, commands.go             the program and its commands
//	sources.go                          the files of the repository, and Go's test cache
//	owner.go, wait.go                   deadlines, and waiting for facts
package harness
