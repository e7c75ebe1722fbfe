package safefile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Neither profiles nor a token are that large.
const textBytesMax = 1024 * 1024

// readText reads a local file as the command does: in UTF-8 or UTF-16, with or without a byte-order mark.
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
	text, ok := string(data), utf8.Valid(data)
	// Without a mark, a zero byte beside the first character means UTF-16, because that character is ASCII.
	switch {
	case len(data) < 2:
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}) || data[1] == 0:
		text, ok = fromUTF16(data, binary.LittleEndian)
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}) || data[0] == 0:
		text, ok = fromUTF16(data, binary.BigEndian)
	}
	if !ok || strings.ContainsRune(text, 0) {
		return "", fmt.Errorf("%s is no text in UTF-8 or UTF-16: save it as UTF-8", name)
	}
	return strings.TrimPrefix(text, "\ufeff"), nil
}

func fromUTF16(data []byte, order binary.ByteOrder) (string, bool) {
	units := make([]uint16, len(data)/2)
	for at := range units {
		units[at] = order.Uint16(data[2*at:])
	}
	letters := utf16.Decode(units)
	// Decode replaces half a surrogate pair without saying so.
	return string(letters), len(data)%2 == 0 && slices.Equal(utf16.Encode(letters), units)
}
