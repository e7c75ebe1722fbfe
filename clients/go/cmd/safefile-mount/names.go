package main

import (
	"encoding/hex"
	"regexp"
	"strings"
	"unicode/utf8"
)

const escapeMark = "\ufffd"

// As in services/model/paths/spelling.ts. It has no printable byte of ASCII, so no spelling stands for "/" or "..".
var escape = regexp.MustCompile(escapeMark + `(?:0[1-9A-F]|[189A-F][0-9A-F]|7F)+` + escapeMark)

// nameOf returns the last name of a path, with the bytes that it has on the volume.
func nameOf(path string) string {
	name := path[strings.LastIndexByte(path, '/')+1:]
	if !strings.Contains(name, escapeMark) {
		return name
	}
	return escape.ReplaceAllStringFunc(name, func(run string) string {
		raw, _ := hex.DecodeString(strings.Trim(run, escapeMark))
		return string(raw)
	})
}

// maySpellItself reports whether the service can only take a name as itself, or refuse it. The mount never makes a
// spelling: it finds all other names in the listing of their directory.
func maySpellItself(name string) bool {
	return utf8.ValidString(name) && !strings.Contains(name, escapeMark)
}

func pathIn(directory, name string) string {
	if directory == "" {
		return name
	}
	return directory + "/" + name
}

func parentOf(path string) string { return path[:max(0, strings.LastIndexByte(path, '/'))] }

func isWithin(path, tree string) bool {
	return tree == "" || path == tree || strings.HasPrefix(path, tree+"/")
}
