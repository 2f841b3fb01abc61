// Command cometbft executes operations of raftlab on CometBFT, which promises that all nodes commit the same blocks of transactions.
//
// Each operation, also a read, is a transaction. The client waits for its block, and computes the answer from the chain up to this block.
// It does not ask the example application kvstore, which executes a transaction again if a second block contains it: CometBFT leaves
// this protection to the application (spec/abci/abci++_app_requirements.md, "Replay Protection").
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"

	"raftlab/gallery/client"
)

// command is the content of a transaction.
type command struct{ ID, Function, Key, Value, Expect string }

// prefix gives a transaction the form key=value, which kvstore demands.
const prefix = "command="

type block struct {
	parent   string // empty in the first block
	commands []command
}

// blocks has the blocks that this client has read, by their hashes. A cluster that loses a block gives its successor another hash.
var blocks = map[string]block{}

func do(ctx context.Context, op client.Operation) client.Answer {
	if !slices.Contains([]string{"get", "put", "delete", "cas"}, op.Function) {
		return client.Failed(fmt.Errorf("the client has no function %q", op.Function))
	}
	c := command{rand.Text(), op.Function, op.Key, string(op.Value), string(op.Expect)}
	text, _ := json.Marshal(c) // cannot fail for strings
	var committed struct{ Height string }
	err := call(ctx, op.Endpoint, "broadcast_tx_commit", map[string]any{"tx": base64.RawURLEncoding.AppendEncode([]byte(prefix), text)}, &committed)
	if network := new(net.OpError); errors.As(err, &network) && network.Op == "dial" {
		return client.Failed(err)
	} else if err != nil {
		return client.Unknown(err)
	}
	chain, err := readChain(ctx, op.Endpoint, committed.Height)
	if err != nil {
		return client.Unknown(err)
	}
	return execute(chain, c.ID)
}

// readChain returns the commands of all blocks up to a height.
func readChain(ctx context.Context, endpoint, height string) ([]command, error) {
	var chain [][]command
	hash, err := readBlock(ctx, endpoint, "block", map[string]any{"height": height})
	for err == nil && hash != "" {
		if b, known := blocks[hash]; known {
			chain, hash = append(chain, b.commands), b.parent
		} else {
			raw, _ := hex.DecodeString(hash) // the node refuses a wrong hash
			_, err = readBlock(ctx, endpoint, "block_by_hash", map[string]any{"hash": raw})
		}
	}
	slices.Reverse(chain)
	return slices.Concat(chain...), err
}

// readBlock adds a block to `blocks`, and returns its hash.
func readBlock(ctx context.Context, endpoint, method string, params map[string]any) (string, error) {
	var reply struct {
		ID    struct{ Hash string } `json:"block_id"`
		Block struct {
			Header struct {
				Parent struct{ Hash string } `json:"last_block_id"`
			}
			Data struct{ Txs [][]byte }
		}
	}
	if err := call(ctx, endpoint, method, params, &reply); err != nil {
		return "", err
	} else if reply.ID.Hash == "" {
		return "", fmt.Errorf("the node has no block with %x", params)
	}
	b := block{reply.Block.Header.Parent.Hash, make([]command, len(reply.Block.Data.Txs))}
	for i, tx := range reply.Block.Data.Txs {
		text, err := base64.RawURLEncoding.AppendDecode(nil, bytes.TrimPrefix(tx, []byte(prefix)))
		if err = errors.Join(err, json.Unmarshal(text, &b.commands[i])); err != nil {
			return "", err
		}
	}
	blocks[reply.ID.Hash] = b
	return reply.ID.Hash, nil
}

// execute returns the answer to the command with this id. It skips the repetitions of a command.
func execute(chain []command, id string) client.Answer {
	values, done := map[string]any{}, map[string]bool{}
	for _, c := range chain {
		if done[c.ID] {
			continue
		}
		done[c.ID] = true
		answer := client.OK()
		switch c.Function {
		case "get":
			answer = client.Value(values[c.Key])
		case "put":
			values[c.Key] = c.Value
		case "delete":
			delete(values, c.Key)
		case "cas":
			if answer = client.Swapped(values[c.Key] == c.Expect); values[c.Key] == c.Expect {
				values[c.Key] = c.Value
			}
		}
		if c.ID == id {
			return answer
		}
	}
	return client.Unknown(errors.New("the block that the node has named does not contain the transaction"))
}

// transport sends a POST again only if it has written no byte of it.
var transport http.Transport

// call calls a method of JSON-RPC.
func call(ctx context.Context, endpoint, method string, params map[string]any, result any) error {
	body, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": params}) // cannot fail for strings and bytes
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+endpoint, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	reply := struct {
		Result any
		Error  *struct{ Message, Data string }
	}{Result: result}
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil || reply.Error == nil {
		return err
	}
	return fmt.Errorf("%s: %s", reply.Error.Message, reply.Error.Data)
}

func main() { client.Serve(func(string) client.Handler { return do }) }
