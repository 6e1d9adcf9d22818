// Starts brokers of franz-go's kfake on 127.0.0.1, all in this process, and prints their addresses.
//
// Without -port there are two on free ports, until stdin ends. With it there are three, from that port on, until the
// process is stopped or killed, or its -owner has ended.
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
)

var (
	port         = flag.Int("port", 0, "the port of broker 0; the others follow")
	one          = flag.Bool("one", false, "start one broker")
	data         = flag.String("data", "", "the folder that keeps the logs over a restart")
	plainOffsets = flag.Bool("plain-offsets", false, "show committed offsets in __consumer_offsets, outside transactions")
	owner        = flag.Int("owner", 0, "with -port, the id of the process with which this one ends")
)

func options() []kfake.Opt {
	count := 2
	if *one {
		count = 1
	} else if *port != 0 {
		count = 3
	}
	chosen := []kfake.Opt{kfake.NumBrokers(count)}
	if *port != 0 {
		chosen = []kfake.Opt{kfake.Ports([]int{*port, *port + 1, *port + 2}[:count]...)}
	}
	if *data != "" {
		chosen = append(chosen, kfake.DataDir(*data), kfake.SyncWrites())
	}
	if *plainOffsets {
		chosen = append(chosen, kfake.SeedTopics(1, offsetsTopic))
	}
	return chosen
}

func main() {
	flag.Parse()
	cluster, err := kfake.NewCluster(options()...)
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	if *plainOffsets {
		mirrorOffsets(cluster)
	}
	fmt.Println(strings.Join(cluster.ListenAddrs(), ","))
	if *port == 0 {
		io.Copy(io.Discard, os.Stdin)
		return
	}
	stopped := make(chan os.Signal, 1)
	signal.Notify(stopped, syscall.SIGTERM)
	for *owner == 0 || syscall.Kill(*owner, 0) == nil {
		select {
		case <-stopped:
			return // Close saves the open transactions
		case <-time.After(time.Second):
		}
	}
}
