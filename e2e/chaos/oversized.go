package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

const (
	// crampedSpace is enough free space for a node to store entries and to accept deletes.
	crampedSpace = 128 << 20
	// oversizedMiB exceeds SQLite's page cache, so that the statement writes to the disk before its commit.
	oversizedMiB = 80
	// oversizedSeeds is the distance between the seeds that may run that statement, which takes seconds of real time.
	oversizedSeeds = 8
	// oversizedPatience is how long a follower has to reach the commit of that statement, and oversizedPoll is how
	// often its log is read meanwhile.
	oversizedPatience, oversizedPoll = 10 * time.Second, 5 * time.Millisecond
	// compactionTimeout is how long the nodes may take to shrink their snapshots or their logs, which can need a minute.
	compactionTimeout = 4 * recoveryTimeout
	// noRoomMessage is part of what a node logs when a committed statement has not fitted on its disk.
	noRoomMessage = `limit="the statement does not fit`
)

// suitsOversized reports whether this is the first phase of a simulation that is to run supersedeOversized. A few writes
// must be enough to replace the log. Any follower may need a snapshot that contains the oversized table, so the links
// must carry one well within recoveryTimeout.
func (ph *phase) suitsOversized() bool {
	s, simulated := ph.cluster.platform.(*simulator)
	if !simulated || ph.run.Seed%oversizedSeeds != 0 || ph.run.report.Faults[livenessName] != 1 {
		return false
	}
	return ph.cluster.tuning.LogBytes <= 1<<20 && s.catchUpTime(backlog{bytes: oversizedMiB << 20}) < recoveryTimeout/3
}

// supersedeOversized leaves a node of the majority in the middle of a committed statement that does not fit on its
// disk. The others drop the table and compact their logs, and the minority dies. The disk keeps its size, so the
// majority can write only if the node gives up that statement for a snapshot.
func (ph *phase) supersedeOversized() error {
	p := ph.takeSound()
	if p == nil {
		return ph.injureAtRandom()
	}
	writer, others, data := ph.minority[0], ph.cluster.others(p), p.replicaBytes()
	drop := func() error { return execLong(writer, "DROP TABLE IF EXISTS oversized") }
	waits, err := ph.commitOversized(writer, p, data)
	if err != nil {
		return err
	}
	if !waits {
		// A leader with a short log may have to offer a snapshot before it has sent the commit.
		ph.run.logf("liveness: %v has not received the statement, and is healed", p)
		return inOrder(ph.permanent.heal, drop, ph.cluster.waitReady, ph.injureAtRandom)
	}
	ph.run.logf("liveness: %v waits for disk space", p)
	ph.short = true
	return inOrder(
		func() error { return ph.inflict(&ph.passing, frozen, p) },
		drop,
		func() error { return each(others, func(m *member) error { return m.awaitShrunk(data) }) },
		func() error { return ph.turnLogsOver(writer, others) },
		func() error {
			return each(ph.minority, func(m *member) error { return ph.inflict(&ph.permanent, dead, m) })
		},
	)
}

// commitOversized shrinks the disk of p, whose snapshot and log have the given size, and commits a statement through
// writer that does not fit there. It reports whether p has begun to wait for room for that statement.
func (ph *phase) commitOversized(writer, p *member, data int) (waits bool, _ error) {
	// Receiving and restoring a snapshot takes twice its size. So does a statement, which must also leave 80 MiB free.
	cramped := lastingFault{"too short of space for a statement", leaving(uint64(crampedSpace + 2*data))}
	if err := ph.inflict(&ph.permanent, cramped, p); err != nil {
		return false, err
	}
	before, err := p.countInLog(noRoomMessage)
	if err != nil {
		return false, err
	}
	// Only a slow statement is checked for disk space. Computing takes no simulated time, so the statement has to be slow
	// by its number of steps.
	const create = "CREATE TABLE IF NOT EXISTS oversized AS SELECT zeroblob(1 << 20) FROM generate_series(1, %d) " +
		"WHERE (SELECT sum(value) FROM generate_series(1, 300000)) > 0"
	if err := execLong(writer, fmt.Sprintf(create, oversizedMiB+data>>20)); err != nil {
		return false, err
	}
	for end := time.Now().Add(oversizedPatience); time.Now().Before(end); time.Sleep(oversizedPoll) {
		if count, err := p.countInLog(noRoomMessage); err != nil || count > before {
			return err == nil, err
		}
	}
	return false, nil
}

// countInLog returns how often p has logged the given text.
func (p *member) countInLog(text string) (int, error) {
	content, err := os.ReadFile(p.log.Name())
	return bytes.Count(content, []byte(text)), err
}

// execLong repeats an idempotent statement through p until it succeeds. Like churnTables, it leaves the history alone.
func execLong(p *member, sql string) error {
	client := *p.Client
	client.Header = http.Header{"Kiss-Statement-Timeout": {"60000"}}
	return eventually(recoveryTimeout, sql, func(ctx context.Context) error {
		_, err := client.Do(ctx, http.MethodPost, "/v1/sql/exec", object{"sql": sql}, nil)
		return err
	})
}

// awaitShrunk waits until the snapshots of p, which had about the given size before the oversized table, have lost the
// pages of that table. A simulated disk counts even free pages.
func (p *member) awaitShrunk(before int) error {
	return eventually(compactionTimeout, p.config.ID+" to shrink its snapshots", func(context.Context) error {
		p.downloadBackup()
		if size := p.replicaBytes(); size > before+oversizedMiB<<20/8 {
			time.Sleep(5 * time.Second) // Each backup takes real time.
			return fmt.Errorf("they have %d MiB", size>>20)
		}
		return nil
	})
}

// turnLogsOver writes through writer, and makes the given nodes take snapshots, until their logs have lost all the
// entries that they have now.
func (ph *phase) turnLogsOver(writer *member, nodes []*member) error {
	newest := map[*member]string{}
	for _, p := range nodes {
		_, newest[p] = p.logSegments()
	}
	return eventually(compactionTimeout, "the logs to be compacted", func(context.Context) error {
		const writes = 4
		for range writes {
			if err := writeRefused(writer, int(ph.cluster.tuning.LogBytes)/writes, recoveryTimeout); err != nil {
				return err
			}
		}
		var kept error
		for _, p := range nodes {
			p.downloadBackup()
			if oldest, _ := p.logSegments(); oldest <= newest[p] {
				kept = fmt.Errorf("%v still has %s", p, oldest)
			}
		}
		if kept != nil {
			time.Sleep(time.Second) // Each attempt takes real time.
		}
		return kept
	})
}

// logSegments returns the paths of the first and the last file of the Raft log. The paths sort like their entries.
func (p *member) logSegments() (oldest, newest string) {
	// Glob fails only for a malformed pattern.
	segments, _ := filepath.Glob(filepath.Join(p.config.Dir, "raft", "log", "*.wal"))
	if len(segments) == 0 {
		return "", ""
	}
	return segments[0], segments[len(segments)-1]
}
