package commands

import (
	"errors"
	"os"

	"github.com/peterh/liner"
)

// terminal is a Prompt whose history is kept in a file.
type terminal struct {
	*liner.State
	history string // the path of the history file, or empty to save no history
}

// openPrompt opens a line editor on the process's terminal.
func openPrompt(history string) Prompt {
	t := &terminal{State: liner.NewLiner(), history: history}
	t.SetCtrlCAborts(true)
	if file, err := os.Open(history); err == nil {
		defer file.Close()
		_, _ = t.ReadHistory(file) // on failure, the history starts empty
	}
	return t
}

// Close saves the history and restores the terminal.
func (t *terminal) Close() error {
	err := t.State.Close()
	if t.history == "" {
		return err
	}
	file, openErr := os.OpenFile(t.history, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if openErr != nil {
		return errors.Join(err, openErr)
	}
	_, writeErr := t.WriteHistory(file)
	return errors.Join(err, writeErr, file.Close())
}
