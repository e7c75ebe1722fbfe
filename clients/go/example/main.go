// The sample program of the Go client: what the service does, in six parts. It needs a server:
//
//	SAFEFILE_ADDRESS=127.0.0.1:7420 SAFEFILE_DIRECTORY=example go run ./example
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	safefile "github.com/safefile/safefile/clients/go"
	"github.com/safefile/safefile/clients/go/safefilev1"
)

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	client, err := safefile.New(environment("SAFEFILE_ADDRESS", "127.0.0.1:7420"))
	if err != nil {
		return err
	}
	defer client.Close()
	directory := environment("SAFEFILE_DIRECTORY", "example")
	if err := write(ctx, client, directory); err != nil {
		return err
	}
	if err := conflict(ctx, client, directory); err != nil {
		return err
	}
	operation, err := transaction(ctx, client, directory)
	if err != nil {
		return err
	}
	if err := watch(ctx, client, directory); err != nil {
		return err
	}
	if err := upload(ctx, client, directory); err != nil {
		return err
	}
	return restore(ctx, client, directory, operation)
}

func environment(name, otherwise string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return otherwise
}

func write(ctx context.Context, client *safefile.Client, directory string) error {
	// [write]
	// Succeeds only if there is no such file. A repeated call has the same request id, so the change is made once.
	result, err := client.Write(ctx, directory+"/notes.txt", []byte("hello\n"), safefile.IfRevision(0))
	if err != nil {
		return err
	}
	fmt.Printf("write: revision %d, %d bytes\n", result.Revision.Revision, result.File.SizeBytes)
	// [end]
	return nil
}

func conflict(ctx context.Context, client *safefile.Client, directory string) error {
	// [conflict]
	path := directory + "/notes.txt"
	_, file, err := client.Read(ctx, path)
	if err != nil {
		return err
	}
	// Succeeds only if the file has not changed since it was read: the first time, and not the second.
	if _, err = client.Write(ctx, path, []byte("hello again\n"), safefile.IfETag(file.Etag)); err != nil {
		return err
	}
	_, err = client.Write(ctx, path, []byte("too late\n"), safefile.IfETag(file.Etag))
	var failure *safefile.Error
	if !errors.As(err, &failure) {
		return fmt.Errorf("the conflict was not noticed: %w", err)
	}
	// The outcome says what became of the file. The metadata says which revision was found instead.
	fmt.Printf("conflict: %s, %s, the file is at revision %s\n",
		failure.Reason, failure.Outcome, failure.Metadata["revision"])
	// [end]
	return nil
}

func transaction(ctx context.Context, client *safefile.Client, directory string) (string, error) {
	// [transaction]
	// All three files are written or none, even if every machine loses power in the middle.
	var tx safefile.Transaction
	for _, name := range []string{"a", "b", "c"} {
		tx.Write(directory+"/tree/"+name, []byte("this is "+name+"\n"))
	}
	done, err := client.Transaction(ctx, &tx)
	if err != nil {
		return "", err
	}
	fmt.Printf("transaction: %d changes, all or none\n", len(done.Items))
	// [end]
	return done.Result.OperationId, nil
}

func watch(ctx context.Context, client *safefile.Client, directory string) error {
	// [watch]
	for event, err := range client.Watch(ctx, directory, safefile.Recursive()) {
		if err != nil {
			return err
		}
		change := event.GetChange()
		if change == nil {
			// The first message is a heartbeat. Every change committed after it is reported.
			if _, err := client.Write(ctx, directory+"/watched.txt", []byte("look\n")); err != nil {
				return err
			}
			continue
		}
		name := change.Revision.Path[len(directory)+1:]
		kind := change.Revision.Kind.String()[len("REVISION_KIND_"):]
		fmt.Printf("watch: %s of %s, revision %d\n", kind, name, change.Revision.Revision)
		break
	}
	// [end]
	return nil
}

func upload(ctx context.Context, client *safefile.Client, directory string) error {
	// [upload]
	content := bytes.Repeat([]byte("0123456789abcdef"), 4<<20/16)
	id := safefile.UploadID(fmt.Sprintf("sample-%d", os.Getpid()))
	// A source that fails near its end. The file is unchanged, and the service keeps the bytes under the upload id.
	broken := io.MultiReader(bytes.NewReader(content[:len(content)-1024]), failing{})
	if _, err := client.Upload(ctx, directory+"/large.bin", broken, id); !errors.Is(err, errBroken) {
		return fmt.Errorf("the source did not fail: %w", err)
	}
	resumed := int64(0)
	result, err := client.Upload(ctx, directory+"/large.bin", bytes.NewReader(content), id,
		safefile.OnResume(func(offset int64) { resumed = offset }))
	if err != nil {
		return err
	}
	digest := sha256.Sum256(content)
	if resumed == 0 || !bytes.Equal(result.Revision.Sha256, digest[:]) {
		return errors.New("the upload did not go on, or has other bytes")
	}
	fmt.Printf("upload: broke off, went on, %d bytes, digest equal\n", result.File.SizeBytes)
	// [end]
	return nil
}

func restore(ctx context.Context, client *safefile.Client, directory, operation string) error {
	// [restore]
	tree := directory + "/tree"
	if _, err := client.Remove(ctx, tree, safefile.Recursive()); err != nil {
		return err
	}
	report := safefile.OnRestoreProgress(func(now *safefilev1.RestoreProgress) {
		fmt.Fprintf(os.Stderr, "%d of %d files\n", now.FilesProcessed, now.FilesTotal)
	})
	// Back to the state right after the transaction. This fails with JOB_INCOMPLETE unless every file is back.
	job, err := client.RunRestore(ctx, tree, safefile.AsOfOperation(operation), safefile.Tree(), report)
	if err != nil {
		return err
	}
	fmt.Printf("restore: %d of %d files, SUCCEEDED\n", job.Progress.FilesRestored, job.Progress.FilesTotal)
	// [end]
	return nil
}

// failing is a source that fails.
type failing struct{}

var errBroken = errors.New("the source broke")

func (failing) Read([]byte) (int, error) { return 0, errBroken }
