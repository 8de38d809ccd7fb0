package clients_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
)

func (c *goDriver) files(name string, a *args) (any, error) {
	params, _ := a.Params.(map[string]any)
	switch name {
	case "upload":
		pattern, err := hex.DecodeString(a.Hex)
		if err != nil {
			return nil, err
		}
		data := bytes.Repeat(pattern, max(a.Repeat, 1))
		return c.client.WithKey(a.IdempotencyKey).Upload(c.ctx, a.Name, data, a.Type, params)
	case "download":
		file, err := c.client.Download(c.ctx, a.Name, params)
		if err != nil {
			return nil, err
		}
		return object{"size": len(file.Data), "sha256": digest(file.Data), "type": file.Type, "name": file.Name}, nil
	}
	return nil, errUnknownCall
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
