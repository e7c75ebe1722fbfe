package safefile

import (
	"strings"
	"testing"
)

func TestMalformedAddressIsNamed(t *testing.T) {
	for _, address := range []string{
		"", "localhost", "localhost:", ":0", "http://localhost:7420", "http://localhost", "localhost:7420/path",
		"localhost:x", "localhost:0", "localhost:99999", "local host:7420", "::1", "[::1]",
	} {
		_, err := New(address)
		if err == nil || !strings.Contains(err.Error(), "\""+address+"\" is not host:port") {
			t.Errorf("%q: %v", address, err)
		}
	}
	for _, address := range []string{"localhost:7420", ":7420", "[::1]:7420", "127.0.0.1:1, [fe80::1%lo]:2"} {
		client, err := New(address)
		if err != nil {
			t.Errorf("%q: %v", address, err)
			continue
		}
		client.Close()
	}
}

func TestAddressWithSecretIsNotShown(t *testing.T) {
	for _, address := range []string{
		"https://me:hunter2@localhost:1", "dns:///me:hunter2,x@localhost:1", "localhost:1?token=hunter2",
	} {
		if _, err := New(address); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", address, err)
		}
	}
}
