package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	tree = "data"
	// This file of the tree holds the time at which it was written.
	stamp       = tree + "/stamp"
	changes     = 10
	changePause = 300 * time.Millisecond
)

func (s safefileStore) follow(ctx context.Context, seen func([]byte)) error {
	for state, err := range s.c.Follow(ctx, tree) {
		if err != nil {
			return err
		}
		seen(state.Files[stamp].Data)
	}
	return nil
}

func (s etcdStore) follow(ctx context.Context, seen func([]byte)) error {
	all, err := s.c.Get(ctx, tree+"/", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	files := make(map[string][]byte, len(all.Kvs))
	for _, each := range all.Kvs {
		files[string(each.Key)] = each.Value
	}
	seen(files[stamp])
	for answer := range s.c.Watch(ctx, tree+"/", clientv3.WithPrefix(), clientv3.WithRev(all.Header.Revision+1)) {
		for _, event := range answer.Events {
			files[string(event.Kv.Key)] = event.Kv.Value
		}
		seen(files[stamp])
	}
	return ctx.Err()
}

// fleet starts all followers at once. It adds the time to the first state of each, and then the time from each of ten
// writes to each follower.
func fleet(ctx context.Context, stores []store, r *result) {
	var waiting sync.WaitGroup
	waiting.Add(len(stores))
	start := time.Now()
	for _, s := range stores {
		go func() {
			last := int64(-1)
			err := s.follow(ctx, func(content []byte) {
				sent, _ := strconv.ParseInt(string(content), 10, 64)
				if sent == last {
					return
				}
				if last < 0 {
					r.add(time.Since(start))
				} else {
					r.add(time.Since(time.Unix(0, sent)))
				}
				last = sent
				waiting.Done()
			})
			if ctx.Err() != context.Canceled {
				check(fmt.Errorf("a follower has ended: %w", err))
			}
		}()
	}
	for range changes {
		waiting.Wait()
		time.Sleep(changePause)
		waiting.Add(len(stores))
		check(stores[0].put(ctx, stamp, fmt.Append(nil, time.Now().UnixNano())))
	}
	waiting.Wait()
}
