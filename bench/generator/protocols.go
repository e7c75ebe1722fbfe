package main

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"time"

	pb "github.com/safefile/safefile/clients/go/safefilev1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// A write returns when the server has answered.
type write func(ctx context.Context, path string, data []byte) error

func connect(ctx context.Context, address, token string) (write, error) {
	switch *protocol {
	case "safefile":
		conn, err := dial(ctx, address)
		return safefile(pb.NewFileOpsServiceClient(conn), token), err
	case "etcd":
		conn, err := dial(ctx, address)
		return etcd(conn), err
	case "filer":
		return func(ctx context.Context, path string, data []byte) error {
			_, err := put(ctx, address, "/"+path, "fsync=true", data)
			return err
		}, nil
	case "s3":
		return s3(ctx, address)
	}
	return nil, fmt.Errorf("unknown protocol %q", *protocol)
}

// dial waits for the connection, so that no latency includes it.
func dial(ctx context.Context, address string) (*grpc.ClientConn, error) {
	// With windows that may grow, grpc-go would make the server answer a PING for most messages.
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(), grpc.WithStaticStreamWindowSize(1<<20), grpc.WithStaticConnWindowSize(1<<24))
	if err != nil {
		return nil, err
	}
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if state == connectivity.TransientFailure || !conn.WaitForStateChange(ctx, state) {
			return nil, fmt.Errorf("no connection to %s", address)
		}
	}
	return conn, nil
}

// requestID is a UUID of version 7, as Safefile's clients make it.
func requestID() string {
	ms := time.Now().UnixMilli()
	return fmt.Sprintf("%08x-%04x-7%03x-%04x-%012x", ms>>16, ms&0xffff, rand.N(1<<12), 0x8000|rand.N(1<<14), rand.Int64N(1<<48))
}

func safefile(files pb.FileOpsServiceClient, token string) write {
	return func(ctx context.Context, path string, data []byte) (err error) {
		if token != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
		}
		options := &pb.MutationOptions{RequestId: requestID()}
		if *isAppend {
			_, err = files.AppendFile(ctx, &pb.AppendFileRequest{Path: path, Data: data, Options: options})
		} else {
			_, err = files.WriteFile(ctx, &pb.WriteFileRequest{Path: path, Data: data, Options: options})
		}
		return err
	}
}

func isBeyondLimit(err error) bool {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Reason == "LIMIT_EXCEEDED" {
			return true
		}
	}
	return false
}

// etcd gets its own gRPC: its HTTP gateway would add JSON and a second call to the server's cost.
func etcd(conn *grpc.ClientConn) write {
	return func(ctx context.Context, path string, data []byte) error {
		fields := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), path)
		fields = protowire.AppendBytes(protowire.AppendTag(fields, 2, protowire.BytesType), data)
		request := &emptypb.Empty{}
		request.ProtoReflect().SetUnknown(fields)
		return conn.Invoke(ctx, "/etcdserverpb.KV/Put", request, &emptypb.Empty{})
	}
}

func s3(ctx context.Context, address string) (write, error) {
	const versioning = `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`
	// The bucket may exist. If it could not be made, the next call fails.
	put(ctx, address, "/bench", "", nil)
	_, err := put(ctx, address, "/bench", "versioning=", []byte(versioning))
	return func(ctx context.Context, path string, data []byte) error {
		header, err := put(ctx, address, "/bench/"+path, "", data)
		if version := header.Get("X-Amz-Version-Id"); err == nil && (version == "" || version == "null") {
			return fmt.Errorf("%s was written without a version", path)
		}
		return err
	}, err
}

var web = &http.Client{
	Transport:     &http.Transport{MaxIdleConnsPerHost: 1024, WriteBufferSize: 16 << 10},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

func put(ctx context.Context, address, path, query string, data []byte) (http.Header, error) {
	request, err := http.NewRequestWithContext(ctx, "PUT", "http://"+address+path+"?"+query, bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	if *protocol == "s3" {
		sign(request, os.Getenv("GENERATOR_S3_USER"), os.Getenv("GENERATOR_S3_PASSWORD"))
	}
	response, err := web.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return nil, fmt.Errorf("%s: %s: %s", path, response.Status, body)
	}
	return response.Header, err
}

// sign adds a signature of version 4, with an unsigned payload.
func sign(request *http.Request, user, password string) {
	const signed = "host;x-amz-content-sha256;x-amz-date"
	mac := func(key []byte, text string) []byte {
		hash := hmac.New(sha256.New, key)
		hash.Write([]byte(text))
		return hash.Sum(nil)
	}
	now := time.Now().UTC().Format("20060102T150405Z")
	scope := now[:8] + "/us-east-1/s3/aws4_request"
	canonical := fmt.Sprintf("PUT\n%s\n%s\nhost:%s\nx-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:%s\n\n%s\nUNSIGNED-PAYLOAD",
		request.URL.Path, request.URL.RawQuery, request.URL.Host, now, signed)
	key := mac(mac(mac(mac([]byte("AWS4"+password), now[:8]), "us-east-1"), "s3"), "aws4_request")
	signature := mac(key, fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", now, scope, sha256.Sum256([]byte(canonical))))
	request.Header.Set("X-Amz-Date", now)
	request.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	request.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", user, scope, signed, signature))
}
