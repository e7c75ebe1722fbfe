package safefile

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"unicode"
)

// Twice this and a pid fit into the 128 characters that the service takes.
const ownerPartBytesMax = 56

// ownerName is the default name of a lock's holder: PROGRAM@HOST:PID.
var ownerName = sync.OnceValue(func() string {
	program := "go"
	if len(os.Args) > 0 {
		program = filepath.Base(os.Args[0])
	}
	host, _ := os.Hostname()
	return fmt.Sprintf("%s@%s:%d", ownerPart(program), ownerPart(cmp.Or(host, "unknown")), os.Getpid())
})

func ownerPart(text string) string {
	return strings.Map(func(letter rune) rune {
		if unicode.IsControl(letter) || letter == unicode.ReplacementChar {
			return '?'
		}
		return letter
	}, text[:min(len(text), ownerPartBytesMax)])
}
