package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/gorilla/websocket"
)

// mpregText speaks the JSON text protocol as a program in another language
// would: it sends a websocket message for each request, and uses the standard
// library to encode and decode it.
var mpregText = contender{name: "mpreg json text", servers: []server{echoNode(echoMessage)}, connect: connectText}

// textRequest and textResponse are messages of docs/protocol/json.md, with the
// fields that an echo needs.
type textRequest struct {
	Role     string        `json:"role"`
	U        string        `json:"u"`
	Commands []textCommand `json:"cmds"`
}

type textCommand struct {
	Name     string    `json:"name"`
	Function string    `json:"fun"`
	Args     []Message `json:"args"`
}

type textResponse struct {
	U       string          `json:"u"`
	Results textResults     `json:"r"`
	Error   json.RawMessage `json:"error"`
}

type textResults struct {
	Message Message `json:"message"`
}

// failure returns the error of a response, if it has one.
func (r *textResponse) failure() error {
	if len(r.Error) == 0 || string(r.Error) == "null" {
		return nil
	}
	return errors.New(string(r.Error))
}

func connectText(ctx context.Context, address string) (client, error) {
	e, err := openExchange(ctx, address, websocket.TextMessage, readText)
	if err != nil {
		return client{}, err
	}
	return echoing(e, func(_ context.Context, m Message) (Message, error) {
		r, err := e.call(func(number uint64) ([]byte, error) {
			return json.Marshal(textRequest{
				Role: "rpc", U: strconv.FormatUint(number, 10),
				Commands: []textCommand{{Name: echoFunction, Function: echoFunction, Args: []Message{m}}},
			})
		})
		if err != nil {
			return Message{}, err
		}
		return r.Results.Message, r.failure()
	}), nil
}

func readText(data []byte) (number uint64, r *textResponse, err error) {
	r = &textResponse{}
	if err := json.Unmarshal(data, r); err != nil {
		return 0, nil, fmt.Errorf("the node sent something that is not a response: %w", err)
	}
	number, err = strconv.ParseUint(r.U, 10, 64)
	return number, r, err
}
