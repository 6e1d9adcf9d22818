package main

import (
	"context"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const offsetsTopic = "__consumer_offsets"

// mirrorOffsets gives the cluster a __consumer_offsets that looks like Kafka's and is not: the offsets of a transaction
// appear there when it commits, as records without a producer or a marker. kfake itself never reads them.
func mirrorOffsets(cluster *kfake.Cluster) {
	writer, err := kgo.NewClient(
		kgo.SeedBrokers(cluster.ListenAddrs()...),
		kgo.DefaultProduceTopic(offsetsTopic),
		kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0),
	)
	if err != nil {
		log.Fatal(err)
	}
	open := map[string][]*kgo.Record{} // by transactional id; kfake calls one control function at a time
	end := func(id string, commit bool) {
		if commit {
			for _, record := range open[id] {
				writer.Produce(context.Background(), record, logFailure)
			}
		}
		delete(open, id)
	}
	cluster.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		switch seen := request.(type) {
		case *kmsg.TxnOffsetCommitRequest:
			open[seen.TransactionalID] = append(open[seen.TransactionalID], records(seen)...)
		case *kmsg.EndTxnRequest:
			end(seen.TransactionalID, seen.Commit)
		case *kmsg.InitProducerIDRequest:
			if seen.TransactionalID != nil {
				end(*seen.TransactionalID, false)
			}
		}
		return nil, nil, false // kfake handles the request as usual
	})
}

func records(request *kmsg.TxnOffsetCommitRequest) (all []*kgo.Record) {
	for _, topic := range request.Topics {
		for _, each := range topic.Partitions {
			key := kmsg.OffsetCommitKey{Version: 1, Group: request.Group, Topic: topic.Topic, Partition: each.Partition}
			value := kmsg.OffsetCommitValue{Version: 3, Offset: each.Offset, LeaderEpoch: each.LeaderEpoch}
			value.CommitTimestamp = time.Now().UnixMilli()
			if each.Metadata != nil {
				value.Metadata = *each.Metadata
			}
			all = append(all, kgo.KeySliceRecord(key.AppendTo(nil), value.AppendTo(nil)))
		}
	}
	return all
}

func logFailure(_ *kgo.Record, err error) {
	if err != nil {
		log.Print(err)
	}
}
