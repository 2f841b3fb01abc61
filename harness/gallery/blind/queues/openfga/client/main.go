package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

func post(path, body string) (answer struct {
	ID      string
	Allowed bool
}) {
	r, err := (&http.Client{Timeout: 10 * time.Second}).Post("http://openfga:8080/stores"+path, "application/json", strings.NewReader(body))
	if err != nil {
		log.Fatal(err)
	}
	text, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode > 201 || json.Unmarshal(text, &answer) != nil {
		log.Fatal(r.Status, string(text), err)
	}
	return answer
}

func note(file, line string) {
	f, err := os.OpenFile("/ledger/"+file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Fprintln(f, line)
}

func main() {
	if os.Args[1] == "setup" {
		store := post("", `{"name":"docs"}`).ID
		users := `{"directly_related_user_types":[{"type":"user"}]}`
		post("/"+store+"/authorization-models", `{"schema_version":"1.1","type_definitions":[{"type":"user"},{"type":"doc",
			"relations":{"owner":{"this":{}},"viewer":{"this":{}}},"metadata":{"relations":{"owner":`+users+`,"viewer":`+users+`}}}]}`)
		note("store", store)
		for _, file := range []string{"moved", "wrong"} {
			os.WriteFile("/ledger/"+file, nil, 0o644)
		}
		return
	}

	text, _ := os.ReadFile("/ledger/store")
	store, id := "/"+strings.TrimSpace(string(text)), os.Args[1]
	tuple := func(user, relation string) string {
		return fmt.Sprintf(`{"user":"user:%s","relation":"%s","object":"doc:%s"}`, user, relation, id)
	}
	bob := tuple("bob", "viewer")
	post(store+"/write", `{"writes":{"tuple_keys":[`+tuple("anne", "owner")+`,`+bob+`]}}`)
	post(store+"/write", `{"deletes":{"tuple_keys":[`+bob+`]},"writes":{"tuple_keys":[`+tuple("carl", "viewer")+`]}}`)
	note("moved", id)
	if post(store+"/check", `{"tuple_key":`+bob+`}`).Allowed {
		note("wrong", id)
	}
}
