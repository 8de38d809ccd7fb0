package server

import (
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
)

func TestDocstoreConfig(t *testing.T) {
	for _, enabled := range []bool{false, true} {
		s := Server{Settings: settings.Settings{DocstoreEnabled: enabled}}
		if disabled := s.apiConfig(nil, nil, nil, fileShares{}).DisableDocs; disabled == enabled {
			t.Errorf("DocstoreEnabled and DisableDocs are both %v", enabled)
		}
	}
}
