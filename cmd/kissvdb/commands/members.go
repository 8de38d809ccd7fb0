package commands

import "context"

// AddMember adds a node to the cluster.
type AddMember struct {
	ID       string `arg:"" name:"id" help:"NODE_ID of the node."`
	Address  string `arg:"" help:"Its address for the other nodes, HOST:PORT."`
	NonVoter bool   `help:"Add it as a read replica without a vote."`
}

// Help returns the long text of --help.
func (*AddMember) Help() string {
	return "A node that starts with CLUSTER_JOIN adds itself. " +
		"This is for one that was removed before, or to give a node a vote, or take it. Example:\n\n" +
		"  kissvdb cluster add n4 db4:9918"
}

// Run adds the node.
func (c *AddMember) Run(ctx context.Context, s *Session) error {
	if err := s.Client.AddMember(ctx, c.ID, c.Address, !c.NonVoter); err != nil {
		return err
	}
	return s.Out.Note(map[string]any{"id": c.ID, "address": c.Address, "voter": !c.NonVoter}, "%s: added", c.ID)
}

// RemoveMember removes a node from the cluster.
type RemoveMember struct {
	ID string `arg:"" name:"id" help:"NODE_ID of the node."`
}

// Help returns the long text of --help.
func (*RemoveMember) Help() string {
	return "The node stays out until it is added again. Example:\n\n  kissvdb cluster remove n3"
}

// Run removes the node.
func (c *RemoveMember) Run(ctx context.Context, s *Session) error {
	if err := s.Client.RemoveMember(ctx, c.ID); err != nil {
		return err
	}
	return s.Out.Note(map[string]string{"removed": c.ID}, "%s: removed", c.ID)
}

// RebuildMember replaces the data of a node that has halted or is stuck.
type RebuildMember struct {
	ID string `arg:"" name:"id" help:"NODE_ID of the node."`
}

// Help returns the long text of --help.
func (*RebuildMember) Help() string {
	return "The node moves its data to DATA_DIR/halted-TIME and copies a current snapshot from the leader. " +
		"The other voters must form a majority. Example:\n\n" +
		"  kissvdb cluster rebuild n3"
}

// Run starts the rebuild.
func (c *RebuildMember) Run(ctx context.Context, s *Session) error {
	if err := s.Client.RebuildMember(ctx, c.ID); err != nil {
		return err
	}
	return s.Out.Note(map[string]string{"rebuilding": c.ID}, "%s: copying the data of the other nodes", c.ID)
}

// MoveLeader transfers leadership.
type MoveLeader struct {
	ID string `arg:"" name:"id" optional:"" help:"NODE_ID of the next leader. Without it, the node with the longest log."`
}

// Help returns the long text of --help.
func (*MoveLeader) Help() string {
	return "Do this before you stop the leader, for example. Example:\n\n  kissvdb cluster lead n2"
}

// Run transfers leadership.
func (c *MoveLeader) Run(ctx context.Context, s *Session) error {
	if err := s.Client.MoveLeader(ctx, c.ID); err != nil {
		return err
	}
	if c.ID == "" {
		return s.Out.Note(map[string]bool{"ok": true}, "another node leads; see kissvdb status")
	}
	return s.Out.Note(map[string]string{"leader": c.ID}, "%s: leads", c.ID)
}
