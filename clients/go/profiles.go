package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// profiles is the config.yaml of the command. The file is read when a profile is asked for.
type profiles struct {
	// Empty when the user has no home directory.
	file string
}

func profilesOfUser() profiles {
	base := os.Getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(base) {
		home := os.Getenv("HOME")
		if home == "" {
			current, err := user.Current()
			if err != nil || current.HomeDir == "" {
				return profiles{}
			}
			home = current.HomeDir
		}
		base = filepath.Join(home, ".config")
	}
	file, _ := filepath.Abs(filepath.Join(base, "safefile", "config.yaml"))
	return profiles{file}
}

func (p profiles) named(name string) (access, error) {
	_, all, err := p.read()
	if err != nil {
		return access{}, err
	}
	settings, ok := all[name]
	if !ok {
		return access{}, p.fault("has no profile %q, only: %q", name, slices.Sorted(maps.Keys(all)))
	}
	return p.accessIn(name, settings)
}

// usual is the profile that the file itself names. It is empty when the file names none, or is missing.
func (p profiles) usual() (access, error) {
	name, _, err := p.read()
	if errors.Is(err, fs.ErrNotExist) {
		return access{}, nil
	}
	if name == nil {
		return access{}, err
	}
	return p.named(*name)
}

func (p profiles) read() (usual *string, all map[string]yaml.Node, err error) {
	text, err := readText(p.file)
	if err != nil {
		return nil, nil, fmt.Errorf("safefile: the profiles cannot be read: %w", err)
	}
	var document yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&document); err != nil && err != io.EOF {
		return nil, nil, p.fault("is no YAML: %v", err)
	}
	if len(document.Content) != 1 || decoder.Decode(&yaml.Node{}) != io.EOF {
		return nil, nil, p.fault("must hold `profiles`, in one document")
	}
	top, err := p.mapIn(*document.Content[0], "must hold `profiles`")
	if err != nil {
		return nil, nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(top)) {
		switch key {
		case "profile":
			name, ok := textIn(top[key])
			if usual = &name; !ok {
				err = p.fault("must have a name as `profile`")
			}
		case "profiles":
			all, err = p.mapIn(top[key], "must have a map as `profiles`")
		default:
			err = p.fault("has %q beside `profile` and `profiles`", key)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return usual, all, nil
}

func (p profiles) accessIn(name string, node yaml.Node) (found access, err error) {
	settings, err := p.mapIn(node, fmt.Sprintf("has no settings in profile %q", name))
	if err != nil {
		return access{}, err
	}
	var addresses []string
	lists := map[string]*[]string{"addresses": &addresses, "tokenCommand": &found.tokenCommand}
	texts := map[string]*string{
		"serverName": &found.tls.ServerName, "ca": &found.tls.CA, "certificate": &found.tls.Certificate,
		"key": &found.tls.Key, "tokenFile": &found.tokenFile,
	}
	for _, setting := range slices.Sorted(maps.Keys(settings)) {
		var ok bool
		switch list, text := lists[setting], texts[setting]; {
		case list != nil:
			if *list, ok = textsIn(settings[setting]); !ok {
				return access{}, p.fault("must have a list of texts as %s of profile %q", setting, name)
			}
		case text != nil:
			if *text, ok = textIn(settings[setting]); !ok {
				return access{}, p.fault("must have a text as %s of profile %q", setting, name)
			}
			// Names of files are relative to the folder of the configuration, wherever the program runs.
			if setting != "serverName" && !filepath.IsAbs(*text) {
				*text = filepath.Join(filepath.Dir(p.file), *text)
			}
		default:
			known := "addresses, serverName, ca, certificate, key, tokenFile, tokenCommand"
			return access{}, p.fault("has %q in profile %q; known are %s", setting, name, known)
		}
	}
	found.address = strings.Join(addresses, ",")
	return found, nil
}

func (p profiles) mapIn(node yaml.Node, otherwise string) (found map[string]yaml.Node, err error) {
	if node.ShortTag() != "!!map" {
		return nil, p.fault("%s", otherwise)
	}
	if err := node.Decode(&found); err != nil {
		return nil, p.fault("is no YAML: %v", err)
	}
	return found, nil
}

func (p profiles) fault(format string, values ...any) error {
	return fmt.Errorf("safefile: %s %s", p.file, fmt.Sprintf(format, values...))
}

func textIn(node yaml.Node) (text string, ok bool) {
	// The command reads YAML 1.2, in which a date is a text.
	ok = (node.ShortTag() == "!!str" || node.ShortTag() == "!!timestamp") && node.Decode(&text) == nil
	return text, ok && text != ""
}

func textsIn(node yaml.Node) (texts []string, ok bool) {
	var items []yaml.Node
	if node.ShortTag() != "!!seq" || node.Decode(&items) != nil {
		return nil, false
	}
	for _, item := range items {
		text, ok := textIn(item)
		if !ok {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, len(texts) > 0
}
