package folder

import (
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m, 2) }
