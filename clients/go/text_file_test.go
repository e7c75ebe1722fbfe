package safefile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestALocalFileIsUTF8(t *testing.T) {
	name := filepath.Join(t.TempDir(), "token")
	read := func(content string) (string, error) {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return readText(name)
	}
	if text := must(read("\ufeffé\r\n")); text != "é\r\n" {
		t.Errorf("read %q", text)
	}
	for _, content := range []string{"\xe9", "\xff\xfea\x00", "a\x00b\x00"} {
		if _, err := read(content); err == nil || !strings.Contains(err.Error(), "not text in UTF-8") {
			t.Errorf("%q gave %v", content, err)
		}
	}
}
