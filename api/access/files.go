package access

const (
	// BodyParam is the parameter that holds the body of an upload.
	BodyParam = "body"
	// downloadFactor is how many downloads count as one request, and how many of their bytes count as one byte.
	downloadFactor = 10
	// maxTransfers limits the uploads, and the downloads, that a bearer with a rate may have open. It is the number of
	// requests that one HTTP/2 connection can carry.
	maxTransfers = 250
)

// Uploads returns a token that stands for the uploads of t's bearer, which have an account of their own. Limiter.OpenStream
// counts the open uploads. t must have a rate.
func (t *Token) Uploads() *Token { return t.forTransfers(" uploads", 1) }

// Downloads is like Uploads for the downloads.
func (t *Token) Downloads() *Token { return t.forTransfers(" downloads", downloadFactor) }

func (t *Token) forTransfers(suffix accountID, factor float64) *Token {
	derived := *t
	derived.account += suffix
	derived.Rate = Rate{Requests: factor * t.Rate.Requests, Bytes: factor * t.Rate.Bytes, Streams: maxTransfers}
	return &derived
}
