package main

import (
	"encoding/json"
	"os"
	"testing"
	"time"
	_ "time/tzdata"
)

func must[V any](value V, err error) V {
	if err != nil {
		panic(err)
	}
	return value
}

// test/mount/times.test.ts holds the command to the same table.
func TestTimesAreThoseOfTheCommand(t *testing.T) {
	var table []struct {
		Zone  string
		Now   time.Time
		Times map[string]string
	}
	must(0, json.Unmarshal(must(os.ReadFile("times.json")), &table))
	for _, each := range table {
		for text, want := range each.Times {
			got := ""
			if at, err := parseTime(text, each.Now.In(must(time.LoadLocation(each.Zone)))); err == nil {
				got = textOfTime(at)
			}
			if got != want {
				t.Errorf("%q in %s is %q, not %q", text, each.Zone, got, want)
			}
		}
	}
}
