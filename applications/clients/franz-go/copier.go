// Copies a topic in transactions with franz-go.
//
// It relies on docs/transactions.md, the documentation of GroupTransactSession, and examples/transactions/eos:
//
//   - The application says whether to commit. As in the example, it collects the results of its sends with
//     AbortingFirstErrPromise, and commits only if none has failed.
//   - End sends the offsets with the group metadata. It aborts if the group has rebalanced, and after an abort the
//     session goes back to the committed offsets.
//   - End retries by itself. No error that it returns is retriable, so the process ends.
//   - An error of a fetch is logged, and the records that came with it are processed.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	interval   = 100 * time.Millisecond
	recordsMax = 200
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	running, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Getenv("BOOTSTRAP"), ",")...),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
		kgo.RequestTimeoutOverhead(4*time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.MetadataMinAge(250*time.Millisecond),
		kgo.ConsumerGroup(os.Getenv("GROUP")),
		kgo.ConsumeTopics(os.Getenv("SOURCE")),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(100*time.Millisecond),
		kgo.SessionTimeout(6*time.Second),
		kgo.HeartbeatInterval(300*time.Millisecond),
		kgo.TransactionalID(os.Getenv("TRANSACTIONAL_ID")),
		kgo.TransactionTimeout(5*time.Second),
		kgo.ProduceRequestTimeout(time.Second), // the overhead is added to it
		kgo.RecordDeliveryTimeout(5*time.Second),
		kgo.DefaultProduceTopic(os.Getenv("TARGET")),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)
	if err != nil {
		return err
	}
	defer session.Close()
	for running.Err() == nil {
		nextPoll := time.Now().Add(interval)
		fetches := session.PollRecords(running, recordsMax)
		fetches.EachError(func(topic string, partition int32, err error) {
			log.Printf("fetch of %s/%d: %v", topic, partition, err)
		})
		if fetches.NumRecords() > 0 {
			if err := copyRecords(session, fetches); err != nil {
				return err
			}
		}
		time.Sleep(time.Until(nextPoll))
	}
	return nil
}

// copyRecords copies in one transaction. SIGTERM does not cancel it.
func copyRecords(session *kgo.GroupTransactSession, fetches kgo.Fetches) error {
	if err := session.Begin(); err != nil {
		return err
	}
	sends := kgo.AbortingFirstErrPromise(session.Client())
	for input := range fetches.RecordsAll() {
		output := &kgo.Record{Partition: input.Partition, Key: input.Key, Value: input.Value}
		session.Produce(context.Background(), output, sends.Promise())
	}
	sendErr := sends.Err()
	committed, err := session.End(context.Background(), sendErr == nil)
	if !committed && err == nil {
		log.Printf("aborted; first error of a send: %v", sendErr)
	}
	return err
}
