package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"

	safefile "github.com/safefile/safefile/clients/go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// A store is one caller's client, with default settings, used as its manual shows.
type store interface {
	put(ctx context.Context, key string, data []byte) error
	get(ctx context.Context, key string) ([]byte, error)
	list(ctx context.Context, directory string) (int, error)
	increment(ctx context.Context, key string) error
	putTwo(ctx context.Context, a, b string, data []byte) error
	move(ctx context.Context, from, to string, data []byte) error
	remove(ctx context.Context, key string) error
	locked(ctx context.Context, key string, work func(context.Context) error) error
	watch(ctx context.Context, directory string, seen func(key string))
	follow(ctx context.Context, seen func(stamp []byte)) error
}

func plusOne(text string) string        { n, _ := strconv.Atoi(text); return strconv.Itoa(n + 1) }
func errOf[T any](_ T, err error) error { return err }

type safefileStore struct{ c *safefile.Client }

func (s safefileStore) put(ctx context.Context, key string, data []byte) error {
	return errOf(s.c.Write(ctx, key, data))
}
func (s safefileStore) get(ctx context.Context, key string) ([]byte, error) {
	data, _, err := s.c.Read(ctx, key)
	return data, err
}
func (s safefileStore) list(ctx context.Context, directory string) (n int, _ error) {
	for _, err := range s.c.List(ctx, directory) {
		if err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}
func (s safefileStore) increment(ctx context.Context, key string) error {
	return errOf(s.c.UpdateText(ctx, key, func(text string) (string, error) { return plusOne(text), nil }, safefile.Initial("0")))
}
func (s safefileStore) putTwo(ctx context.Context, a, b string, data []byte) error {
	var steps safefile.Transaction
	return errOf(s.c.Transaction(ctx, steps.Write(a, data).Write(b, data)))
}
func (s safefileStore) move(ctx context.Context, from, to string, _ []byte) error {
	return errOf(s.c.Move(ctx, from, to))
}
func (s safefileStore) remove(ctx context.Context, key string) error {
	return errOf(s.c.Remove(ctx, key))
}
func (s safefileStore) locked(ctx context.Context, key string, work func(context.Context) error) error {
	return s.c.Locks.With(ctx, safefile.Paths(key), func(ctx context.Context, _ *safefile.HeldLock) error { return work(ctx) })
}
func (s safefileStore) watch(ctx context.Context, directory string, seen func(string)) {
	changes := s.c.Changes(ctx, directory, safefile.Recursive())
	go func() {
		for change, err := range changes {
			if err != nil {
				return
			}
			seen(change.Revision.Path)
		}
	}()
}

type etcdStore struct {
	c       *clientv3.Client
	session *concurrency.Session
}

func (s etcdStore) put(ctx context.Context, key string, data []byte) error {
	return errOf(s.c.Put(ctx, key, string(data)))
}
func (s etcdStore) get(ctx context.Context, key string) ([]byte, error) {
	answer, err := s.c.Get(ctx, key)
	if err != nil || len(answer.Kvs) == 0 {
		return nil, fmt.Errorf("no %s: %v", key, err)
	}
	return answer.Kvs[0].Value, nil
}
func (s etcdStore) list(ctx context.Context, directory string) (int, error) {
	answer, err := s.c.Get(ctx, directory+"/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return 0, err
	}
	return len(answer.Kvs), nil
}
func (s etcdStore) increment(ctx context.Context, key string) error {
	return errOf(concurrency.NewSTM(s.c, func(m concurrency.STM) error { m.Put(key, plusOne(m.Get(key))); return nil }, concurrency.WithAbortContext(ctx)))
}
func (s etcdStore) putTwo(ctx context.Context, a, b string, data []byte) error {
	return errOf(s.c.Txn(ctx).Then(clientv3.OpPut(a, string(data)), clientv3.OpPut(b, string(data))).Commit())
}
func (s etcdStore) move(ctx context.Context, from, to string, data []byte) error {
	return errOf(s.c.Txn(ctx).Then(clientv3.OpDelete(from), clientv3.OpPut(to, string(data))).Commit())
}
func (s etcdStore) remove(ctx context.Context, key string) error { return errOf(s.c.Delete(ctx, key)) }
func (s etcdStore) locked(ctx context.Context, key string, work func(context.Context) error) error {
	mutex := concurrency.NewMutex(s.session, "locks/"+key)
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	defer mutex.Unlock(ctx)
	return work(ctx)
}
func (s etcdStore) watch(ctx context.Context, directory string, seen func(string)) {
	changes := s.c.Watch(ctx, directory+"/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-changes
	go func() {
		for answer := range changes {
			for _, event := range answer.Events {
				seen(string(event.Kv.Key))
			}
		}
	}()
}

// handStore writes as a careful program does without a service: a temporary file, fsync, rename. It keeps no version
// and takes no lock, so it has only some of the patterns.
type handStore struct {
	store
	root string
}

func (s handStore) put(_ context.Context, key string, data []byte) error {
	path := filepath.Join(s.root, key)
	temporary := fmt.Sprint(path, ".", rand.Int())
	file, err := os.Create(temporary)
	if os.IsNotExist(err) && os.MkdirAll(filepath.Dir(path), 0o755) == nil {
		file, err = os.Create(temporary)
	}
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err = file.Write(data); err == nil {
		err = file.Sync()
	}
	if err != nil {
		return err
	}
	return os.Rename(temporary, path)
}
func (s handStore) get(_ context.Context, key string) ([]byte, error) {
	return os.ReadFile(filepath.Join(s.root, key))
}

func connect(peer, address string) (store, error) {
	switch peer {
	case "hand":
		return handStore{root: address}, nil
	case "etcd":
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
		if err != nil {
			return nil, err
		}
		session, err := concurrency.NewSession(c)
		return etcdStore{c, session}, err
	}
	c, err := safefile.New(address)
	return safefileStore{c}, err
}
