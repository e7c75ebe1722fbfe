package safefile

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
)

const addressDefault = "127.0.0.1:7420"

// WithProfile names the profile of [FromEnvironment], as --profile does for the command.
func WithProfile(name string) ClientOption {
	return func(s *clientSettings) { s.profile = &name }
}

// WithAddress gives [FromEnvironment] an address as [New] takes it, as --address does for the command.
func WithAddress(address string) ClientOption {
	return func(s *clientSettings) { s.given.address = address }
}

// WithTokenFile gives [FromEnvironment] a file with the token, as --token-file does for the command.
func WithTokenFile(file string) ClientOption {
	return func(s *clientSettings) { s.given.tokenFile = file }
}

// FromEnvironment makes a client with the address and credentials that the command safefile would use. They come from
// SAFEFILE_ADDRESS, SAFEFILE_PROFILE, SAFEFILE_TOKEN_FILE and ~/.config/safefile/config.yaml. Default: 127.0.0.1:7420.
//
// An option wins over a variable, and that over the profile that the file names itself. Credentials never go to an
// address that was given in a stronger place. A tokenCommand runs once before FromEnvironment returns.
func FromEnvironment(options ...ClientOption) (*Client, error) {
	settings := clientSettingsOf(options)
	files, hasFiles := settings.credentials.(*fileCredentials)
	given := settings.given
	if hasFiles {
		given.tls = files.files
	}
	found, err := accessOf(given, settings.profile)
	if err != nil {
		return nil, err
	}
	if hasFiles || settings.credentials == nil && found.tls != (TLS{}) {
		settings.credentials = &fileCredentials{found.tls}
	}
	var command *tokenCommand
	switch {
	case settings.token != nil:
	case found.tokenFile != "":
		// It is read for each call, because such files are replaced while a program runs.
		settings.token = func(context.Context) (string, error) {
			text, err := readText(found.tokenFile)
			return strings.TrimSpace(text), err
		}
	case found.tokenCommand != nil:
		command = newTokenCommand(found.tokenCommand)
		settings.token, settings.onRefused = command.token, command.refused
	}
	client, err := connect(cmp.Or(found.address, addressDefault), settings)
	if err != nil || command == nil {
		return client, err
	}
	// A login may take longer than the deadline of a call.
	if _, err := command.token(context.Background()); err != nil {
		client.Close()
		return nil, fmt.Errorf("safefile: %w", err)
	}
	return client, nil
}

// access is where the service is, and who the caller is. What is not set is empty.
type access struct {
	address      string
	tls          TLS
	tokenFile    string
	tokenCommand []string
}

// accessOf goes from the strongest place to the weakest, and takes nothing from behind the one that has the address.
func accessOf(found access, profile *string) (access, error) {
	profiles := profilesOfUser()
	if profile != nil {
		named, err := profiles.named(*profile)
		if err != nil {
			return found, err
		}
		found = found.filled(named)
	}
	if found.address != "" {
		return found, nil
	}
	for _, name := range []string{"SAFEFILE_ADDRESS", "SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE"} {
		// Taken for unset, an empty variable would send the calls to another replica, or as another caller.
		if value, isSet := os.LookupEnv(name); isSet && value == "" {
			return found, fmt.Errorf("safefile: %s is empty: give it a value, or unset it", name)
		}
	}
	found = found.filled(access{address: os.Getenv("SAFEFILE_ADDRESS"), tokenFile: os.Getenv("SAFEFILE_TOKEN_FILE")})
	if name := os.Getenv("SAFEFILE_PROFILE"); name != "" {
		named, err := profiles.named(name)
		if err != nil {
			return found, err
		}
		found = found.filled(named)
	}
	if found.address != "" {
		return found, nil
	}
	usual, err := profiles.usual()
	return found.filled(usual), err
}

// filled adds what a lacks. A certificate keeps its own key, and a token excludes another one.
func (a access) filled(lower access) access {
	a.address = cmp.Or(a.address, lower.address)
	a.tls.ServerName = cmp.Or(a.tls.ServerName, lower.tls.ServerName)
	a.tls.CA = cmp.Or(a.tls.CA, lower.tls.CA)
	if a.tls.Certificate == "" && a.tls.Key == "" {
		a.tls.Certificate, a.tls.Key = lower.tls.Certificate, lower.tls.Key
	}
	if a.tokenFile == "" && a.tokenCommand == nil {
		a.tokenFile, a.tokenCommand = lower.tokenFile, lower.tokenCommand
	}
	return a
}
