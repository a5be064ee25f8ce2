// The queue driver for asynq. See ../queues.mjs for the arguments.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/hibiken/asynq"
)

func main() {
	mode, numbers := os.Args[1], os.Args[3:]
	redis, err := asynq.ParseRedisURI(os.Args[2])
	check(err)
	if mode == "work" {
		check(asynq.NewServer(redis, asynq.Config{}).Run(asynq.HandlerFunc(report)))
		return
	}
	client, ids := asynq.NewClient(redis), map[string]string{}
	for index, number := range numbers {
		options := []asynq.Option{asynq.Retention(time.Hour)}
		if index%10 == 0 {
			options = append(options, asynq.ProcessIn(time.Second))
		}
		task, err := client.Enqueue(asynq.NewTask("report", []byte(number)), options...)
		check(err)
		ids[number] = task.ID
		fmt.Println("queued", number)
	}
	if mode == "call" {
		inspector := asynq.NewInspector(redis)
		for number, id := range ids {
			if result := awaitResult(inspector, id); result != number {
				log.Fatalf("job %s has the result %q", number, result)
			}
		}
	}
}

func report(_ context.Context, task *asynq.Task) error {
	response, err := http.Get(os.Getenv("REPORT_URL") + "/" + string(task.Payload()))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = task.ResultWriter().Write(task.Payload())
	return err
}

// awaitResult returns an empty string if the task does not complete in ten minutes.
func awaitResult(inspector *asynq.Inspector, id string) string {
	for range 3000 {
		task, err := inspector.GetTaskInfo("default", id)
		check(err)
		if task.State == asynq.TaskStateCompleted {
			return string(task.Result)
		}
		time.Sleep(200 * time.Millisecond)
	}
	return ""
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
