package safefile

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"
)

// Neither profiles nor a token are that large.
const textBytesMax = 1024 * 1024

// readText reads a local file as the command does: in UTF-8, with or without a byte-order mark.
func readText(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, textBytesMax+1))
	if err != nil {
		return "", err
	}
	if len(data) > textBytesMax {
		return "", fmt.Errorf("%s has more than %d bytes", name, textBytesMax)
	}
	// Zero bytes are valid UTF-8, but mean another encoding, such as UTF-16 without a byte-order mark.
	if !utf8.Valid(data) || slices.Contains(data, 0) {
		return "", fmt.Errorf("%s is not text in UTF-8: save it as UTF-8", name)
	}
	return strings.TrimPrefix(string(data), "\ufeff"), nil
}
