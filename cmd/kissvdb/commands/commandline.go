package commands

// commandLine defines the commands and their flags.
type commandLine struct {
	Serve Serve `cmd:"" default:"withargs" help:"Run one node. This is the default command."`
	Dev   Dev   `cmd:"" help:"Run a cluster on this machine, to try things out."`

	Get    clientCommand[Get]    `cmd:"" help:"Print the value of a key."`
	Put    clientCommand[Put]    `cmd:"" help:"Write a key."`
	Add    clientCommand[Add]    `cmd:"" help:"Add to a counter."`
	Touch  clientCommand[Touch]  `cmd:"" help:"Change when a key expires."`
	Del    clientCommand[Del]    `cmd:"" help:"Delete a key."`
	List   clientCommand[List]   `cmd:"" help:"List keys."`
	Doc    docCommands           `cmd:"" help:"Read and write documents."`
	Embed  embedCommands         `cmd:"" help:"Keep documents embedded, for doc ask."`
	Vector vectorCommands        `cmd:"" help:"Search and write vectors."`
	SQL    clientCommand[SQL]    `cmd:"" help:"Run SQL, or a shell for it."`
	Deploy clientCommand[Deploy] `cmd:"" help:"Apply the SQL migrations and statements of a directory."`
	Watch  clientCommand[Watch]  `cmd:"" help:"Print changes as they happen."`
	Tx     clientCommand[Tx]     `cmd:"" help:"Run a transaction."`
	Lock   clientCommand[Lock]   `cmd:"" help:"Run a program while holding a lock."`
	Queue  queueCommands         `cmd:"" help:"Add jobs to a queue, and work on them."`
	MCP    MCP                   `cmd:"" help:"Offer the data to an AI agent, through the Model Context Protocol."`

	Health     Health          `cmd:"" help:"Check the node on this machine."`
	Status     Status          `cmd:"" help:"Show all nodes of the cluster."`
	Cluster    clusterCommands `cmd:"" help:"Add and remove nodes, and choose the leader."`
	Verify     Verify          `cmd:"" help:"Compare the data of all nodes by checksum."`
	Backup     backupCommands  `cmd:"" help:"Save all data, and manage backups."`
	Restore    Restore         `cmd:"" help:"Restore a backup, or what is left of a cluster."`
	Inspect    Inspect         `cmd:"" help:"Show what is in a backup or a data folder."`
	Export     Export          `cmd:"" help:"Write data to a file for other programs."`
	Import     Import          `cmd:"" help:"Read data from a file, or texts from a folder."`
	Vacuum     Vacuum          `cmd:"" help:"Free the space of deleted vectors."`
	Config     ShowConfig      `cmd:"" help:"Show the settings of a node, and where they come from."`
	Completion Completion      `cmd:"" help:"Print a script that completes commands in your shell."`
	Complete   Complete        `cmd:"" name:"__complete" hidden:"" help:"Print what can follow a command line."`
	Token      Token           `cmd:"" help:"Create a token that gives access to a part of the data."`
	Certs      Certs           `cmd:"" help:"Create or renew the certificates of the nodes."`
	Bench      Bench           `cmd:"" help:"Measure the speed of a running cluster."`
	Version    Version         `cmd:"" help:"Print the version."`
	Help       Help            `cmd:"" help:"Explain a command."`
}

// docCommands are the commands for documents.
type docCommands struct {
	Get    clientCommand[GetDocument]     `cmd:"" help:"Print a document."`
	Put    clientCommand[PutDocument]     `cmd:"" help:"Write a document."`
	Insert clientCommand[InsertDocument]  `cmd:"" help:"Write a document under a new id."`
	Patch  clientCommand[PatchDocument]   `cmd:"" help:"Change some fields of a document."`
	Update clientCommand[UpdateDocuments] `cmd:"" help:"Change the first documents that match a filter."`
	Del    clientCommand[DeleteDocuments] `cmd:"" help:"Delete documents."`
	Find   clientCommand[FindDocuments]   `cmd:"" help:"Find documents by their fields."`
	Search clientCommand[SearchDocuments] `cmd:"" help:"Search documents by their words, best first."`
	Ask    clientCommand[AskDocuments]    `cmd:"" help:"Find the passages that best match a question."`
	List   clientCommand[ListCollections] `cmd:"" help:"List the collections of documents."`
}

// embedCommands are the commands for the embedding of documents.
type embedCommands struct {
	Set    clientCommand[SetEmbedding]   `cmd:"" help:"Set how a collection of documents is embedded."`
	Status clientCommand[ShowEmbedding]  `cmd:"" help:"Show the progress of the embedding."`
	Retry  clientCommand[RetryEmbedding] `cmd:"" help:"Try again to embed what was set aside."`
	Drop   clientCommand[DropEmbedding]  `cmd:"" help:"Delete the setting and the passages of a collection."`
}

// vectorCommands are the commands for vectors.
type vectorCommands struct {
	Create clientCommand[CreateVectors] `cmd:"" help:"Create a collection of vectors."`
	Put    clientCommand[PutVector]     `cmd:"" help:"Write a vector."`
	Get    clientCommand[GetVector]     `cmd:"" help:"Print a vector."`
	Patch  clientCommand[PatchVector]   `cmd:"" help:"Change some fields of the metadata of a vector."`
	Del    clientCommand[DeleteVectors] `cmd:"" help:"Delete vectors, or a collection of them."`
	Find   clientCommand[FindVectors]   `cmd:"" help:"List or count the vectors that match a filter."`
	Search clientCommand[SearchVectors] `cmd:"" help:"Find the most similar vectors."`
	List   clientCommand[ListVectors]   `cmd:"" help:"List the collections of vectors."`
}

// queueCommands are the commands for queues.
type queueCommands struct {
	Push clientCommand[PushJob]   `cmd:"" help:"Add a job."`
	Work clientCommand[WorkQueue] `cmd:"" help:"Run a program for each job."`
}

// clusterCommands are the commands that manage the members of the cluster.
type clusterCommands struct {
	Add     clientCommand[AddMember]     `cmd:"" help:"Add a node."`
	Remove  clientCommand[RemoveMember]  `cmd:"" help:"Remove a node for good."`
	Rebuild clientCommand[RebuildMember] `cmd:"" help:"Replace the data of a node that has halted or is stuck."`
	Lead    clientCommand[MoveLeader]    `cmd:"" help:"Make another node the leader."`
}
