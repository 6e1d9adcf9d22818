// Copies a topic in transactions with sarama.
//
// It relies on the documentation of AsyncProducer, ProducerTxnStatusFlag and ConsumerGroup, and on
// examples/exactly_once:
//
//   - The example checks no single send, only CommitTxn. The channel of errors must be read, so it is logged.
//   - After an error, TxnStatus says whether the producer must be replaced or the transaction aborted. If it says
//     neither, the call is repeated.
//   - The group metadata fences a member that has lost its partitions, so each instance has one transactional id.
//   - A rebalance ends the session. A transaction that has begun is finished before Cleanup returns.
//   - A session begins at the committed offsets, so an abort ends the session. The example calls ResetOffset instead,
//     which changes the offset to commit and not the one to fetch.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/IBM/sarama"
)

const (
	interval   = 100 * time.Millisecond
	backoff    = 100 * time.Millisecond
	recordsMax = 200
	attempts   = 6
)

var (
	brokers        = strings.Split(os.Getenv("BOOTSTRAP"), ",")
	groupID        = os.Getenv("GROUP")
	source, target = os.Getenv("SOURCE"), os.Getenv("TARGET")
	errAborted     = errors.New("the transaction was aborted")
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func commonConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion // the default would leave newer requests and errors unused
	config.Net.DialTimeout = 4 * time.Second
	config.Net.WriteTimeout = 4 * time.Second
	return config
}

func producerConfig() *sarama.Config {
	config := commonConfig()
	config.Net.ReadTimeout = 5 * time.Second
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Timeout = 4 * time.Second
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Transaction.ID = os.Getenv("TRANSACTIONAL_ID")
	config.Producer.Transaction.Timeout = 5 * time.Second
	return config
}

func consumerConfig() *sarama.Config {
	config := commonConfig()
	config.Net.ReadTimeout = 7 * time.Second // also that of JoinGroup, which may wait for a session to expire
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.MaxWaitTime = 100 * time.Millisecond
	config.Consumer.Retry.Backoff = backoff
	config.Consumer.Group.Session.Timeout = 6 * time.Second
	config.Consumer.Group.Heartbeat.Interval = 300 * time.Millisecond
	config.Consumer.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{sarama.NewBalanceStrategyRange()}
	config.Consumer.Group.Rebalance.Retry.Backoff = 300 * time.Millisecond
	return config
}

func run() error {
	running, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	producer, err := sarama.NewAsyncProducer(brokers, producerConfig())
	if err != nil {
		return err
	}
	go func() {
		for err := range producer.Errors() {
			log.Print(err)
		}
	}()
	group, err := sarama.NewConsumerGroup(brokers, groupID, consumerConfig())
	if err != nil {
		return err
	}
	defer group.Close()
	for running.Err() == nil {
		ctx, endSession := context.WithCancel(running)
		handler := &copier{producer: producer, endSession: endSession}
		err := group.Consume(ctx, []string{source}, handler)
		endSession()
		if handler.err != nil && !errors.Is(handler.err, errAborted) {
			return handler.err
		}
		if err != nil && running.Err() == nil {
			return err
		}
	}
	return producer.Close()
}

// copier handles one session. Its claims hand their records to one goroutine, which makes the transactions.
type copier struct {
	producer   sarama.AsyncProducer
	endSession context.CancelFunc
	inputs     chan *sarama.ConsumerMessage
	done       chan struct{}
	err        error
}

func (c *copier) Setup(session sarama.ConsumerGroupSession) error {
	c.inputs, c.done = make(chan *sarama.ConsumerMessage), make(chan struct{})
	go func() {
		defer close(c.done)
		defer c.endSession()
		for c.err == nil && session.Context().Err() == nil {
			if records := c.collect(session); len(records) > 0 {
				c.err = c.copyRecords(session, records)
			}
		}
	}()
	return nil
}

func (c *copier) Cleanup(sarama.ConsumerGroupSession) error {
	<-c.done
	return nil
}

func (c *copier) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case input, open := <-claim.Messages():
			if !open {
				return nil
			}
			select {
			case c.inputs <- input:
			case <-session.Context().Done():
				return nil
			}
		case <-session.Context().Done():
			return nil
		}
	}
}

// collect returns the records of one interval, or none if the session ends.
func (c *copier) collect(session sarama.ConsumerGroupSession) (records []*sarama.ConsumerMessage) {
	deadline := time.After(interval)
	for len(records) < recordsMax {
		select {
		case input := <-c.inputs:
			records = append(records, input)
		case <-deadline:
			return records
		case <-session.Context().Done():
			return nil
		}
	}
	return records
}

// copyRecords copies in one transaction. Any error other than errAborted is fatal.
func (c *copier) copyRecords(session sarama.ConsumerGroupSession, records []*sarama.ConsumerMessage) error {
	if err := c.producer.BeginTxn(); err != nil {
		return err
	}
	next := map[int32]int64{}
	for _, input := range records {
		c.producer.Input() <- &sarama.ProducerMessage{
			Topic:     target,
			Partition: input.Partition,
			Key:       sarama.ByteEncoder(input.Key),
			Value:     sarama.ByteEncoder(input.Value),
		}
		next[input.Partition] = input.Offset + 1
	}
	offsets := map[string][]*sarama.PartitionOffsetMetadata{}
	for partition, offset := range next {
		offsets[source] = append(offsets[source],
			&sarama.PartitionOffsetMetadata{Partition: partition, Offset: offset, LeaderEpoch: -1})
	}
	member := sarama.NewConsumerGroupMetadataFromSession(session, groupID, nil)
	err := c.retry(func() error { return c.producer.AddOffsetsToTxnWithGroupMetadata(offsets, member) },
		sarama.ProducerTxnFlagAbortableError)
	if err == nil {
		err = c.retry(c.producer.CommitTxn, sarama.ProducerTxnFlagAbortableError)
	}
	if err == nil || c.has(sarama.ProducerTxnFlagFatalError) || !c.has(sarama.ProducerTxnFlagAbortableError) {
		return err
	}
	log.Printf("aborting: %v", err)
	if err := c.retry(c.producer.AbortTxn, 0); err != nil {
		return err
	}
	return errAborted
}

// retry repeats a call that fails, unless the error is fatal or the producer has one of the given flags.
func (c *copier) retry(call func() error, unless sarama.ProducerTxnStatusFlag) error {
	for attempt := 1; ; attempt++ {
		err := call()
		if err == nil || attempt == attempts || c.has(unless|sarama.ProducerTxnFlagFatalError) {
			return err
		}
		log.Printf("retrying: %v", err)
		time.Sleep(backoff)
	}
}

func (c *copier) has(flags sarama.ProducerTxnStatusFlag) bool {
	return c.producer.TxnStatus()&flags != 0
}
