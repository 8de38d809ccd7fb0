package peer

// busy lists the statuses that version 0.1 lacks. They are sent as statusBusy,
// with a word in the preface's want.
var busy = map[string]Status{
	"starting": StatusStarting, "stopping": statusStopping, "crowded": statusTooManyConns, "halted": StatusHalted,
}

// toWire returns a status as it is sent, and the word that goes with it.
func (s Status) toWire() (sent Status, word string) {
	for word, why := range busy {
		if s == why {
			return statusBusy, word
		}
	}
	return s, ""
}

// fromWire returns the status that was sent as code, with a word.
func fromWire(code uint8, word string) Status {
	if why, known := busy[word]; known && Status(code) == statusBusy {
		return why
	}
	return Status(code)
}
