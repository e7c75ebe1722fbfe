package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	safefile "github.com/safefile/safefile/clients/go"
	"github.com/safefile/safefile/clients/go/safefiletest"
)

func TestTheGatewayFollowsItsConfiguration(t *testing.T) {
	client := safefiletest.Start(t, safefiletest.Options{}).Client
	web := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer web.Close()
	var g gateway
	reports := make(chan error, 10)
	go func() { reports <- g.follow(t.Context(), client, func(err error) { reports <- err }) }()
	<-reports

	// Each transaction makes exactly one new state.
	appoint := func(writer, upstream string) {
		var tx safefile.Transaction
		tx.Write("config/gateway.json", fmt.Appendf(nil, `{"upstream":%q,"writers":[%q]}`, upstream, writer))
		if _, err := client.Transaction(t.Context(), tx.Write("config/keys/"+writer, []byte("secret"))); err != nil {
			t.Fatal(err)
		}
		t.Log(<-reports)
	}
	expect := func(user string, status int) {
		t.Helper()
		request, response := httptest.NewRequest("PUT", "/documents/a", nil), httptest.NewRecorder()
		request.SetBasicAuth(user, "secret")
		if g.ServeHTTP(response, request); response.Code != status {
			t.Errorf("%s got %d, not %d", user, response.Code, status)
		}
	}

	expect("alice", http.StatusServiceUnavailable)
	appoint("alice", web.URL)
	expect("alice", http.StatusOK)
	appoint("bob", web.URL)
	expect("alice", http.StatusForbidden)
	appoint("carol", "a mistake")
	expect("bob", http.StatusOK)
	expect("carol", http.StatusUnauthorized)

	g.onTrouble(&safefile.Trouble{Since: time.Now(), Err: &safefile.Error{}})
	expect("bob", http.StatusOK)
	g.onTrouble(&safefile.Trouble{Since: time.Now().Add(-2 * staleMax), Err: &safefile.Error{}})
	expect("bob", http.StatusServiceUnavailable)
	g.onTrouble(nil)
	expect("bob", http.StatusOK)
}
