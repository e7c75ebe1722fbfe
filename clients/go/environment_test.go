package safefile

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/safefile/safefile/clients/go/safefilev1"
)

const configured = `
profile: prod
profiles:
  prod: { addresses: [a:1, b:1], serverName: s, ca: ca.pem, tokenCommand: [login, --print] }
  2027: { addresses: &ci ["dns:///ci:1"], certificate: ci.pem, key: /ci.key }
  bare: { tokenFile: token }
`

// configure gives the test a config.yaml and no variables but these. It returns the folder of the file.
func configure(t *testing.T, text string, variables ...string) string {
	base := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", base)
	for _, name := range []string{"SAFEFILE_ADDRESS", "SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE"} {
		t.Setenv(name, "")
		os.Unsetenv(name)
	}
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv("SAFEFILE_"+name, value)
	}
	folder := filepath.Join(base, "safefile")
	must(0, os.Mkdir(folder, 0o700))
	must(0, os.WriteFile(filepath.Join(folder, "config.yaml"), []byte(text), 0o600))
	return folder
}

func TestAccessFollowsTheRulesOfTheCommand(t *testing.T) {
	prod, login := TLS{CA: "./ca.pem", ServerName: "s"}, []string{"login", "--print"}
	ci := access{address: "dns:///ci:1", tls: TLS{Certificate: "./ci.pem", Key: "/ci.key"}}
	for _, one := range []struct {
		profile   *string
		variables []string
		want      access
	}{
		{nil, nil, access{address: "a:1,b:1", tls: prod, tokenCommand: login}},
		{nil, []string{"ADDRESS=x:1"}, access{address: "x:1"}},
		{nil, []string{"TOKEN_FILE=t"}, access{address: "a:1,b:1", tls: prod, tokenFile: "t"}},
		{nil, []string{"PROFILE=2027"}, ci},
		{nil, []string{"PROFILE=prod", "ADDRESS=x:1"}, access{address: "x:1", tls: prod, tokenCommand: login}},
		{new("2027"), []string{"ADDRESS=", "TOKEN_FILE=t"}, ci},
		{new("bare"), []string{"ADDRESS=x:1", "TOKEN_FILE=t"}, access{address: "x:1", tokenFile: "./token"}},
	} {
		folder := configure(t, configured, one.variables...)
		got := must(accessOf(access{}, one.profile))
		for _, file := range []*string{&got.tls.CA, &got.tls.Certificate, &got.tokenFile} {
			*file = strings.Replace(*file, folder, ".", 1)
		}
		if !reflect.DeepEqual(got, one.want) {
			t.Errorf("%v: %+v, not %+v", one.variables, got, one.want)
		}
	}
}

func TestAGivenAddressGetsNoCredentialsFromWeakerPlaces(t *testing.T) {
	configure(t, configured, "TOKEN_FILE=t", "PROFILE=prod")
	if got := must(accessOf(access{address: "x:1"}, nil)); !reflect.DeepEqual(got, access{address: "x:1"}) {
		t.Errorf("%+v", got)
	}
	if _, err := New("script:1", WithTokenFile("t")); err == nil {
		t.Error("New ignores a token file")
	}
}

func TestMistakesInTheEnvironmentAreNamed(t *testing.T) {
	for _, one := range [][]string{
		{"SAFEFILE_ADDRESS is empty", configured, "ADDRESS="},
		{`no profile "x"`, configured, "PROFILE=x"},
		{"is no YAML", "profiles: ["},
		{"is no YAML", "profiles: {a: {}, a: {}}"},
		{"must hold `profiles`", ""},
		{"in one document", "profiles: {}\n---\nprofile: a"},
		{`has "profil" beside`, "profil: a"},
		{"has no settings", "{profile: a, profiles: {a: }}"},
		{`has "token" in`, "{profile: a, profiles: {a: {token: x}}}"},
		{"a list of texts as addresses", "{profile: a, profiles: {a: {addresses: x}}}"},
		{"a text as ca", "{profile: a, profiles: {a: {ca: 1}}}"},
		{"save it as UTF-8", "profile: caf\xe9"},
		{"as plain text", "{profile: a, profiles: {a: {addresses: [a.invalid:1], tokenFile: t}}}"},
		{"gave no token", "{profile: a, profiles: {a: {tokenCommand: [sh, -c, exit 1]}}}"},
	} {
		configure(t, one[1], one[2:]...)
		if _, err := FromEnvironment(); err == nil || !strings.Contains(err.Error(), one[0]) {
			t.Errorf("%q: %v", one[1:], err)
		}
	}
	if _, err := New("script:1", WithProfile("prod")); err == nil {
		t.Error("New ignores a profile")
	}
}

func TestTokensComeFromTheProfile(t *testing.T) {
	var sent []string
	server := newServer()
	safefilev1.RegisterFileOpsServiceServer(server, &script{
		write: func(ctx context.Context, request *safefilev1.WriteFileRequest) (*safefilev1.WriteFileResponse, error) {
			if sent = append(sent, metadata.ValueFromIncomingContext(ctx, "authorization")...); len(sent) == 2 {
				return nil, failure(codes.Unauthenticated, "UNAUTHENTICATED", nil)
			}
			return written(request), nil
		},
	})
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	defer server.Stop()
	folder := configure(t, `profiles:
  command: { tokenCommand: [sh, -c, 'cd $XDG_CONFIG_HOME; printf x >>runs; cat runs; echo'] }
  file: { tokenFile: token }`, "ADDRESS="+listener.Addr().String())

	byCommand, byFile := must(FromEnvironment(WithProfile("command"))), must(FromEnvironment(WithProfile("file")))
	defer byCommand.Close()
	defer byFile.Close()
	for range 3 {
		must(byCommand.Write(t.Context(), "a", nil))
	}
	for _, token := range []string{"\ufeffone\r\n", "two"} {
		must(0, os.WriteFile(filepath.Join(folder, "token"), []byte(token), 0o600))
		must(byFile.Write(t.Context(), "a", nil))
	}
	if got := strings.ReplaceAll(strings.Join(sent, " "), "Bearer ", ""); got != "x x xx xx one two" {
		t.Fatal(got)
	}
}
