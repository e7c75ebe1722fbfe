// Package safefile is the client of Safefile, the service that makes changes to files on a shared volume safe: each
// change is validated, locked across the cluster, backed up, staged, verified and published atomically.
//
//	client, err := safefile.FromEnvironment() // or safefile.New("127.0.0.1:7420")
//	if err != nil {
//		return err
//	}
//	defer client.Close()
//	result, err := client.Write(ctx, "conf/app.json", data, safefile.Label("by", "deploy"))
//
// [Client.Update] reads, changes and writes a file without losing the change of another caller. [Client.FS] and
// [History.FS] give a volume to code that takes an [io/fs.FS].
//
// The deadline and the cancellation of a context end a call. Without a deadline, a call ends after 30 s, repeats
// included, and a stream of content when it makes no progress for 60 s. Calls are repeated while the service is
// UNAVAILABLE, with the same request id, so that nothing is done twice.
//
// A failed call returns an [*Error], found with [errors.As], which says what became of the file; [IsReason] asks for
// one reason. Messages are those of package safefilev1. All other RPCs are called through the generated stubs over
// [Client.Conn].
package safefile
