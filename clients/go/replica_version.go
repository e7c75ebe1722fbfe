package safefile

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// The header in which a replica names its version, before the first message of an answer.
const versionHeader = "safefile-version"

var ownRelease = releaseOf(Version)

// checkVersion refuses an answer of an older replica, which may have ignored a field of the request.
func checkVersion(method string, headers metadata.MD) error {
	// Any replica may tell its health and its version.
	if !strings.HasPrefix(method, "/safefile.") || strings.HasSuffix(method, "/GetVersion") {
		return nil
	}
	if named := headers[versionHeader]; len(named) > 0 {
		if named[0] == Version || slices.Compare(releaseOf(named[0]), ownRelease) >= 0 {
			return nil
		}
	}
	return status.Errorf(codes.FailedPrecondition, "The replica is older than this client (%s), or a proxy drops its "+
		"header %s. Upgrade the replicas first. The replica may have carried out the call.", Version, versionHeader)
}

// releaseOf returns the first two numbers of a version, and nil for anything else.
func releaseOf(version string) []int {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d.", &major, &minor); err != nil {
		return nil
	}
	return []int{major, minor}
}
