package safefile

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

const (
	addressScheme = "safefile"
	dnsScheme     = "dns"
	unixScheme    = "unix:"
)

// endpoint is where the service is.
type endpoint struct {
	target string
	// The scheme that resolverBuilder serves, and its addresses. Both are empty for a socket.
	scheme string
	list   []string
	// Whether plain text stays on this machine.
	local bool
}

// endpointOf reads one dns:///host:port or unix:path, or a list of host:port.
func endpointOf(text string) (endpoint, error) {
	if strings.HasPrefix(text, unixScheme) {
		return endpoint{target: text, local: true}, nil
	}
	// This looks at the whole list, since a comma may be part of a password.
	if strings.ContainsAny(text, "@=") {
		return endpoint{}, errors.New("safefile: an address of a replica has the form host:port, without a user, " +
			"a password or a query; the given one is not shown, because it may hold a secret")
	}
	name, isDNS := strings.CutPrefix(text, dnsScheme+":///")
	list, err := parseAddresses(name)
	if err != nil {
		return endpoint{}, err
	}
	if isDNS && len(list) > 1 {
		return endpoint{}, fmt.Errorf("safefile: %q has more than one name", text)
	}
	found := endpoint{scheme: addressScheme, list: list, local: !slices.ContainsFunc(list, isRemote)}
	if isDNS {
		found.scheme = dnsScheme
		if strings.HasPrefix(list[0], ":") {
			list[0] = "localhost" + list[0]
		}
	}
	found.target = found.scheme + ":///" + list[0]
	return found, nil
}

func isRemote(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return host != "" && host != "localhost" && !ip.IsLoopback()
}

func parseAddresses(text string) ([]string, error) {
	var found []string
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if err := checkAddress(part); err != nil {
			return nil, fmt.Errorf("safefile: %q is not host:port: %w", part, err)
		}
		found = append(found, part)
	}
	if len(found) == 0 {
		return nil, errors.New("safefile: an address is needed")
	}
	return found, nil
}

// checkAddress refuses a malformed address at once. Otherwise the first call would fail, as if no server answered.
func checkAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	if strings.ContainsAny(host, " \t\r\n/?#@\\") {
		return fmt.Errorf("%q is no host", host)
	}
	// Named ports come from the local list of services, so this asks no server.
	if number, err := net.LookupPort("tcp", port); err != nil || number == 0 {
		return fmt.Errorf("%q is no port", port)
	}
	return nil
}
