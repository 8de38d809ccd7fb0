package peer

// busyReasons lists the statuses that version 0.1 does not know. Each of these statuses is sent as statusBusy, and
// its key in this map is sent in Preface.want, from which newer versions recover the status.
var busyReasons = map[string]Status{
	"starting": StatusStarting, "stopping": statusStopping, "crowded": statusTooManyConns, "halted": StatusHalted,
}

// toWire returns the status to send for s. If that is statusBusy, word is the key of s in busyReasons.
func (s Status) toWire() (sent Status, word string) {
	for word, why := range busyReasons {
		if s == why {
			return statusBusy, word
		}
	}
	return s, ""
}

// fromWire is the inverse of Status.toWire.
func fromWire(code uint8, word string) Status {
	if why, known := busyReasons[word]; known && Status(code) == statusBusy {
		return why
	}
	return Status(code)
}
