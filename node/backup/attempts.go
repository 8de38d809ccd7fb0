package backup

import "time"

// longestPause limits the pause after a full backup that was interrupted.
const longestPause = time.Hour

// Attempts counts the full backups that leaders have begun in a row without seeing them end. A full backup holds disk
// space, so it can force the very handover that cancels it, on one leader after another. An attempt is counted when it
// begins, and all members keep the latest Attempts, so that the next leader learns of it even after a crash.
type Attempts struct {
	Count   int           `json:"count,omitempty"`
	Changed time.Time     `json:"changed"`         // when the last attempt began, ended or was found interrupted
	Pause   time.Duration `json:"pause,omitempty"` // how long after Changed the next attempt may begin
}

// interrupted returns a with a pause that begins now, unless the last attempt already has its pause. The pause is the
// age of that attempt, at most fullRetryDelay, and is doubled for each earlier attempt.
func (a Attempts) interrupted() Attempts {
	if a.Pause > 0 {
		return a
	}
	pause := min(max(time.Since(a.Changed), time.Second), fullRetryDelay)
	for range a.Count - 1 {
		pause = min(2*pause, longestPause)
	}
	return Attempts{Count: a.Count, Changed: time.Now(), Pause: pause}
}
