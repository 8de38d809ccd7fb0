package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

func Example() {
	ctx := context.Background()
	c, err := client.Open(client.Config{Endpoints: []string{nodeURL()}}) // such as http://127.0.0.1:9917
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	type Job struct{ State string }
	if _, err := c.Put(ctx, "job:1", Job{State: "waiting"}, client.TTL(time.Hour)); err != nil {
		log.Fatal(err)
	}
	item, err := c.Get(ctx, "job:1")
	if err != nil {
		log.Fatal(err)
	}
	var job Job
	if err := item.Decode(&job); err != nil {
		log.Fatal(err)
	}
	fmt.Println(job.State, item.Revision)

	_, err = c.Get(ctx, "job:2")
	fmt.Println(errors.Is(err, client.ErrNotFound))
	// Output:
	// waiting 1
	// true
}

// Update computes the new value from the current one, and starts again after a
// conflicting write. It takes effect once, even if a node fails before it responds.
func ExampleClient_Update() {
	ctx := context.Background()
	c, err := client.Open(client.Config{Endpoints: []string{nodeURL()}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	for range 3 {
		_, err = c.Update(ctx, "visits", func(old client.Item) (any, error) {
			n := 0
			if old.Revision > 0 {
				if err := old.Decode(&n); err != nil {
					return nil, err
				}
			}
			return n + 1, nil
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	item, err := c.Get(ctx, "visits")
	fmt.Println(string(item.Value), err)
	// Output: 3 <nil>
}

// A program that stores the offset together with the effects of each event can resume
// exactly there, on any node, even after a crash.
func ExampleClient_Stream() {
	ctx := context.Background()
	c, err := client.Open(client.Config{Endpoints: []string{nodeURL()}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	stored := uint64(0) // loaded from the program's own storage
	for i := range 3 {
		if _, err := c.Put(ctx, fmt.Sprintf("mail:%d", i), "hello"); err != nil {
			log.Fatal(err)
		}
	}

	for event, err := range c.Stream(ctx, client.Events{After: stored, KeyPrefix: "mail:"}) {
		if err != nil {
			log.Fatal(err)
		}
		if event.Type == client.Gap {
			log.Fatal("events were missed: read the store again")
		}
		fmt.Println(event.Key, string(event.Value))
		stored = event.Offset
		if event.Key == "mail:2" {
			break
		}
	}
	fmt.Println(stored >= 3)
	// Output:
	// mail:0 "hello"
	// mail:1 "hello"
	// mail:2 "hello"
	// true
}

func ExampleDocuments_Find() {
	ctx := context.Background()
	c, err := client.Open(client.Config{Endpoints: []string{nodeURL()}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	type Person struct {
		Name string `json:"name"`
		Age  int    `json:"age"`
	}
	people := c.Documents("people")
	for id, person := range map[string]Person{"ada": {"Ada", 36}, "kid": {"Kid", 9}, "lin": {"Lin", 52}} {
		if _, err := people.Put(ctx, id, person); err != nil {
			log.Fatal(err)
		}
	}
	for doc, err := range people.Find(ctx, client.Filter{"age": client.Filter{"$gte": 18}}) {
		if err != nil {
			log.Fatal(err)
		}
		var person Person
		if err := doc.Decode(&person); err != nil {
			log.Fatal(err)
		}
		fmt.Println(doc.ID, person.Age)
	}
	// Output:
	// ada 36
	// lin 52
}

func ExampleVectors_Search() {
	ctx := context.Background()
	c, err := client.Open(client.Config{Endpoints: []string{nodeURL()}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	articles := c.Vectors("articles")
	if err := articles.Create(ctx, 3, client.Cosine); err != nil && !errors.Is(err, client.ErrAlreadyExists) {
		log.Fatal(err)
	}
	_, err = articles.UpsertBatch(ctx, []client.Point{
		{ID: "sea", Vector: []float32{1, 0, 0}, Meta: map[string]string{"lang": "en"}},
		{ID: "mar", Vector: []float32{0.9, 0.1, 0}, Meta: map[string]string{"lang": "es"}},
		{ID: "sol", Vector: []float32{0, 0, 1}, Meta: map[string]string{"lang": "es"}},
	})
	if err != nil {
		log.Fatal(err)
	}
	hits, err := articles.Search(ctx, client.Search{Vector: []float32{1, 0, 0}, K: 1, Filter: client.Filter{"lang": "es"}})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(hits[0].ID)
	// Output: mar
}

func ExampleClient_Query() {
	ctx := context.Background()
	c, err := client.Open(client.Config{Endpoints: []string{nodeURL()}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	_, err = c.ExecAll(ctx,
		client.Statement{SQL: "CREATE TABLE IF NOT EXISTS city (name TEXT PRIMARY KEY, people INTEGER)"},
		client.Statement{SQL: "INSERT INTO city VALUES (?, ?), (?, ?)", Params: []any{"Lima", 10_000_000, "Cusco", 430_000}})
	if err != nil {
		log.Fatal(err)
	}
	rows, err := c.Query(ctx, "SELECT name, people FROM city WHERE people > ?", 1_000_000)
	if err != nil {
		log.Fatal(err)
	}
	var cities []struct {
		Name   string
		People int64
	}
	if err := rows.Decode(&cities); err != nil {
		log.Fatal(err)
	}
	fmt.Println(cities)
	// Output: [{Lima 10000000}]
}

// A transaction can span keys, documents, vectors and SQL. It is atomic, and no reader
// sees a part of it.
func ExampleClient_Commit() {
	ctx := context.Background()
	c, err := client.Open(client.Config{Endpoints: []string{nodeURL()}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	account, err := c.Put(ctx, "account:ada", 100)
	if err != nil {
		log.Fatal(err)
	}

	var tx client.Tx
	tx.Put("account:ada", 60, client.IfRevision(account.Revision))
	order := tx.PutDocument("orders", "o-17", map[string]any{"by": "ada", "total": 40})
	if err := c.Commit(ctx, &tx); err != nil {
		log.Fatal(err)
	}
	fmt.Println(order.ID, order.Revision)

	err = c.Commit(ctx, &tx) // This fails, because the account's revision has changed.
	var refused *client.Error
	fmt.Println(errors.As(err, &refused), refused.Code, refused.Operation)
	// Output:
	// o-17 1
	// true revision_mismatch 0
}
