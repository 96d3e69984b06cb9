// The byte workloads with the Go client. bench/README.md has the arguments and the output.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"sort"
	"strings"
	"syscall"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
)

var (
	uri         = flag.String("url", "pulsar://127.0.0.1:6650", "")
	topic       = flag.String("topic", "", "")
	mode        = flag.String("mode", "", "")
	size        = flag.Int("size", 1024, "")
	count       = flag.Int("count", 1, "")
	warm        = flag.Int("warmup", 0, "")
	maxPending  = flag.Int("max-pending", 1000, "")
	compression = flag.String("compression", "none", "")
	chunking    = flag.Bool("chunking", false, "")
	payloadFile = flag.String("payload", "", "")
	sub         = flag.String("subscription", "bench", "")
	base        []byte
	ctx         = context.Background()
	t0          time.Time
	c0          float64
)

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func cpu() float64 {
	var r syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &r)
	return float64(r.Utime.Sec+r.Stime.Sec) + float64(r.Utime.Usec+r.Stime.Usec)/1e6
}

func peakMB() float64 {
	b, _ := os.ReadFile("/proc/self/status")
	var kb float64
	for _, l := range strings.Split(string(b), "\n") {
		if strings.HasPrefix(l, "VmHWM:") {
			fmt.Sscanf(l, "VmHWM: %f kB", &kb)
		}
	}
	return math.Round(kb/1024*10) / 10
}

func start() { c0, t0 = cpu(), time.Now() }

func report(lat []float64) {
	s, c := time.Since(t0).Seconds(), cpu()-c0
	m := map[string]any{"peer": "go", "mode": *mode, "size": *size, "count": *count, "seconds": s,
		"msgs_per_s": float64(*count) / s, "mb_per_s": float64(*count) * float64(*size) / s / 1e6,
		"p50_ms": nil, "p99_ms": nil, "peak_rss_mb": peakMB(), "cpu_s": c}
	if lat != nil {
		sort.Float64s(lat)
		m["p50_ms"], m["p99_ms"] = lat[len(lat)/2], lat[len(lat)*99/100]
	}
	json.NewEncoder(os.Stdout).Encode(m)
}

func message(i int) []byte {
	b := make([]byte, *size)
	copy(b, base)
	binary.BigEndian.PutUint64(b, uint64(i))
	return b
}

func main() {
	flag.Parse()
	base = make([]byte, *size)
	if *payloadFile != "" {
		f, err := os.Open(*payloadFile)
		must(err)
		_, err = io.ReadFull(f, base)
		must(err)
	}
	chunked := strings.HasPrefix(*mode, "chunked")
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: *uri, Logger: log.DefaultNopLogger()})
	must(err)
	var p pulsar.Producer
	if !strings.HasSuffix(*mode, "consume") {
		o := pulsar.ProducerOptions{Topic: *topic, MaxPendingMessages: *maxPending, DisableBatching: true,
			CompressionType: map[string]pulsar.CompressionType{"none": pulsar.NoCompression, "lz4": pulsar.LZ4, "zstd": pulsar.ZSTD}[*compression]}
		if *mode == "produce" || *mode == "e2e" {
			o.DisableBatching, o.BatchingMaxMessages, o.BatchingMaxSize, o.BatchingMaxPublishDelay = false, 1000, 128*1024, time.Millisecond
		}
		o.EnableChunking = chunked || *chunking
		p, err = client.CreateProducer(o)
		must(err)
	}
	switch *mode {
	case "startup":
		start()
		_, err := p.Send(ctx, &pulsar.ProducerMessage{Payload: message(0)})
		must(err)
		*count = 1
		report(nil)
	case "latency":
		lat := make([]float64, 0, *count)
		for i := 0; i < *warm+*count; i++ {
			if i == *warm {
				start()
			}
			m := &pulsar.ProducerMessage{Payload: message(i)}
			t := time.Now()
			_, err := p.Send(ctx, m)
			must(err)
			if i >= *warm {
				lat = append(lat, float64(time.Since(t).Nanoseconds())/1e6)
			}
		}
		report(lat)
	case "produce", "produce-nobatch", "chunked-produce":
		if *warm > 0 {
			produce(p, 0, *warm, chunked)
		}
		start()
		produce(p, *warm, *count, chunked)
		report(nil)
	case "consume", "chunked-consume":
		consume(subscribe(client), chunked)
	case "e2e":
		c := subscribe(client)
		go produce(p, 0, *warm+*count, false)
		consume(c, false)
	default:
		fmt.Println("unsupported")
	}
	if p != nil {
		p.Close()
	}
	client.Close()
}

func produce(p pulsar.Producer, from, n int, chunked bool) {
	left, done := n, make(chan struct{})
	two := make(chan struct{}, 2) // chunked: at most 2 messages without a receipt
	cb := func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
		must(err) // callbacks all come from the producer's one event loop
		if chunked {
			<-two
		}
		if left--; left == 0 {
			close(done)
		}
	}
	for i := 0; i < n; i++ {
		m := &pulsar.ProducerMessage{Payload: base}
		if chunked {
			two <- struct{}{}
		} else {
			m.Payload = message(from + i)
		}
		p.SendAsync(ctx, m, cb)
	}
	must(p.FlushWithCtx(ctx))
	<-done
}

func subscribe(client pulsar.Client) pulsar.Consumer {
	c, err := client.Subscribe(pulsar.ConsumerOptions{Topic: *topic, SubscriptionName: *sub, Type: pulsar.Exclusive,
		SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest})
	must(err)
	return c
}

func consume(c pulsar.Consumer, chunked bool) {
	if *warm == 0 {
		start()
	}
	madeUp := strings.Contains(*topic, "nb-size") // the stub broker's messages have no index
	for i := 0; i < *warm+*count; i++ {
		m, err := c.Receive(ctx)
		must(err)
		b := m.Payload()
		if len(b) != *size || !madeUp && (chunked && !bytes.Equal(b, base) || !chunked && binary.BigEndian.Uint64(b) != uint64(i)) {
			must(fmt.Errorf("wrong message %d: %d bytes", i, len(b)))
		}
		must(c.Ack(m))
		if i == *warm-1 {
			start()
		}
	}
	report(nil)
	c.Close()
}
