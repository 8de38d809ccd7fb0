// Command streams prints the event ids of a stream, using github.com/r3labs/sse.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/r3labs/sse/v2"
)

func main() {
	// Raise the buffer limit, because an event can be this large.
	client := sse.NewClient(os.Args[1], sse.ClientMaxBufferSize(2<<20))
	for {
		err := client.SubscribeRaw(func(e *sse.Event) {
			if len(e.Data) > 0 {
				fmt.Println(string(e.ID))
			}
		})
		// Subscribe again. The library stops retrying after 15 minutes, and whenever a stream ends without
		// an error.
		fmt.Fprintln(os.Stderr, "again, after:", err)
		time.Sleep(time.Second)
	}
}
