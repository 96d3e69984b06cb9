package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// start runs a broker for a test and connects to it.
func start(t testing.TB, b *broker) net.Conn {
	t.Helper()
	b.maxMessage = 5 << 20
	var pipe [2]int
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	listener, err := b.listen(0)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- b.serve(listener, pipe[0]) }()
	c := dial(t, fmt.Sprintf("127.0.0.1:%d", b.port))
	t.Cleanup(func() {
		c.Close()
		syscall.Close(pipe[1])
		if err := <-done; err != nil {
			t.Error(err)
		}
		syscall.Close(listener)
	})
	return c
}

func dial(t testing.TB, address string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	ask(t, c, tConnect, putVarint(putBytes(nil, 1, "test"), 4, 21), tConnected)
	return c
}

func command(typ protowire.Number, body []byte) []byte {
	var c conn
	c.reply(typ, body)
	return c.out
}

func sendFrame(producer, sequence uint64, messages int, payload []byte, bad bool) []byte {
	sub := putVarint(putVarint(putVarint(nil, 1, producer), 2, sequence), 3, uint64(messages))
	sub = putVarint(sub, 6, sequence+uint64(messages)-1)
	cmd := putBytes(putVarint(nil, 1, tSend), tSend, sub)
	meta := putVarint(putVarint(append([]byte(nil), producerField...), 2, sequence), 3, 1)
	body := append(binary.BigEndian.AppendUint32(nil, uint32(len(meta))), meta...)
	body = append(body, payload...)
	sum := crc32.Checksum(body, castagnoli)
	if bad {
		sum++
	}
	frame := binary.BigEndian.AppendUint32(nil, uint32(4+len(cmd)+6+len(body)))
	frame = append(binary.BigEndian.AppendUint32(frame, uint32(len(cmd))), cmd...)
	frame = binary.BigEndian.AppendUint32(append(frame, magic>>8, magic&0xff), sum)
	return append(frame, body...)
}

// readFrame returns a frame's command type, its submessage and what follows the command.
func readFrame(t testing.TB, c io.Reader) (typ int, sub fields, rest []byte) {
	t.Helper()
	head := make([]byte, 4)
	if _, err := io.ReadFull(c, head); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, binary.BigEndian.Uint32(head))
	if _, err := io.ReadFull(c, b); err != nil {
		t.Fatal(err)
	}
	size := binary.BigEndian.Uint32(b)
	cmd := b[4 : 4+size]
	f, cmd, err := next(cmd)
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := next(cmd)
	if err != nil || uint64(s.num) != f.v {
		t.Fatalf("command %d holds %d: %v", f.v, s.num, err)
	}
	if sub, err = decode(s.s); err != nil {
		t.Fatal(err)
	}
	return int(f.v), sub, b[4+size:]
}

func ask(t testing.TB, c net.Conn, typ protowire.Number, body []byte, want int) fields {
	t.Helper()
	if _, err := c.Write(command(typ, body)); err != nil {
		t.Fatal(err)
	}
	got, sub, _ := readFrame(t, c)
	if got != want {
		t.Fatalf("command %d answered by %d, want %d: %v", typ, got, want, sub)
	}
	return sub
}

func TestRequests(t *testing.T) {
	c := start(t, &broker{})
	id := func(num protowire.Number) []byte { return putVarint(nil, num, 7) }
	for _, r := range []struct {
		typ    protowire.Number
		body   []byte
		want   int
		number int // of the answer's request id
	}{
		{tPartitionMetadata, id(2), tPartitionMetadataResponse, 2},
		{tLookup, id(2), tLookupResponse, 4},
		{tProducer, id(3), tProducerSuccess, 1},
		{tGetSchema, id(1), tGetSchemaResponse, 1},
		{tGetOrCreateSchema, id(1), tGetOrCreateSchemaResponse, 1},
		{tSubscribe, id(5), tSuccess, 1},
		{tSubscribe, putBytes(id(5), 1, "nb-size1-batch0"), tError, 1},
		{tSubscribe, putBytes(id(5), 1, "nb-size5242881"), tError, 1},
		{tGetLastMessageID, id(2), tGetLastMessageIDResponse, 2},
		{tSeek, id(2), tSuccess, 1},
		{tAck, putVarint(id(8), 1, 3), tAckResponse, 6},
		{tUnsubscribe, id(2), tSuccess, 1},
		{tCloseConsumer, id(2), tSuccess, 1},
		{tCloseProducer, id(2), tSuccess, 1},
		{50, id(1), tError, 1},
	} {
		if got := ask(t, c, r.typ, r.body, r.want); got.v[r.number] != 7 {
			t.Errorf("answer to %d has request id %d", r.typ, got.v[r.number])
		}
	}
	ask(t, c, tPing, nil, tPong)
}

func TestSend(t *testing.T) {
	for _, verify := range []bool{false, true} {
		c := start(t, &broker{verify: verify})
		var sent []byte
		sizes := []int{0, 10, 200, 70_000, 40_000, 1000, 2_000_000, 5, 300_000}
		for i, n := range sizes {
			sent = append(sent, sendFrame(3, uint64(10*i), 10, make([]byte, n), i == 5)...)
		}
		go func() { // in odd pieces, so that frames split everywhere
			for n := 1; len(sent) > 0; n = n*2%30011 + 1 {
				n := min(n, len(sent))
				c.Write(sent[:n])
				sent = sent[n:]
			}
		}()
		entry := uint64(0)
		for i := range sizes {
			typ, sub, _ := readFrame(t, c)
			if sub.v[1] != 3 || sub.v[2] != uint64(10*i) {
				t.Fatalf("receipt %d: %v", i, sub.v)
			}
			if verify && i == 5 {
				if typ != tSendError || sub.v[3] != errorChecksum {
					t.Fatalf("bad checksum answered by %d %v", typ, sub.v)
				}
				continue
			}
			if typ != tSendReceipt || sub.v[4] != uint64(10*i+9) || sub.s[3] != string(messageID(ledgerID, entry)) {
				t.Fatalf("receipt %d is %d: %v", i, typ, sub)
			}
			entry++
		}
	}
}

// entry reads one MESSAGE and checks all of it but the payload.
func entry(t *testing.T, c net.Conn, want uint64) (meta fields, payload []byte) {
	t.Helper()
	typ, sub, rest := readFrame(t, c)
	if typ != tMessage || sub.v[1] != 4 || sub.s[2] != string(messageID(ledgerID, want)) {
		t.Fatalf("entry %d is %d: %v", want, typ, sub)
	}
	if got := binary.BigEndian.Uint16(rest); got != magic {
		t.Fatalf("magic %x", got)
	}
	if crc32.Checksum(rest[6:], castagnoli) != binary.BigEndian.Uint32(rest[2:]) {
		t.Fatalf("entry %d: checksum", want)
	}
	size := binary.BigEndian.Uint32(rest[6:])
	rest = rest[10:]
	// Numbers up to 29: wider than fields.
	for b := rest[:size]; len(b) > 0; {
		f, after, err := next(b)
		if err != nil {
			t.Fatal(err)
		}
		n := f.num
		if n > 15 {
			n -= 14 // 26 to 29 become 12 to 15
		}
		meta.v[n], meta.s[n], b = f.v, string(f.s), after
	}
	return meta, rest[size:]
}

func subscribe(t testing.TB, c net.Conn, topic string) {
	t.Helper()
	ask(t, c, tSubscribe, putVarint(putVarint(putBytes(nil, 1, "persistent://public/default/x-"+topic), 4, 4), 5, 1), tSuccess)
}

func flow(permits uint64) []byte { return command(tFlow, putVarint(putVarint(nil, 1, 4), 2, permits)) }

func TestDeliver(t *testing.T) {
	c := start(t, &broker{})
	subscribe(t, c, "nb-size100-count300")
	for i := range uint64(300) {
		if i%10 == 0 {
			c.Write(flow(10))
		}
		meta, payload := entry(t, c, i)
		if meta.v[2] != i || !bytes.Equal(payload, content(100)) {
			t.Fatalf("message %d: %v", i, meta.v)
		}
	}
	c.Write(flow(10))
	ask(t, c, tPing, nil, tPong) // nothing after the last
}

func TestDeliverBatches(t *testing.T) {
	c := start(t, &broker{})
	subscribe(t, c, "nb-size3-batch100-count250")
	c.Write(flow(150))
	seen := uint64(0)
	read := func(i uint64, n int) {
		meta, payload := entry(t, c, i)
		if meta.v[2] != seen || meta.v[11] != uint64(n) {
			t.Fatalf("batch %d: %v", i, meta.v)
		}
		one := append([]byte{0, 0, 0, 2, 0x18, 3}, content(3)...)
		if !bytes.Equal(payload, bytes.Repeat(one, n)) {
			t.Fatalf("batch %d: %x", i, payload)
		}
		seen += uint64(n)
	}
	read(0, 100)
	read(1, 100)
	ask(t, c, tPing, nil, tPong) // 50 permits overdrawn
	c.Write(flow(50))
	ask(t, c, tPing, nil, tPong)
	c.Write(flow(1))
	read(2, 50)
}

func TestDeliverChunks(t *testing.T) {
	c := start(t, &broker{})
	subscribe(t, c, "nb-size1000000-chunk300000-count3")
	c.Write(flow(100))
	for i := range uint64(3) {
		var whole []byte
		for chunk := range uint64(4) {
			meta, payload := entry(t, c, 4*i+chunk)
			whole = append(whole, payload...)
			if meta.v[2] != i || meta.s[12] != fmt.Sprintf("stub-broker-%d", i) || meta.v[13] != 4 || meta.v[14] != 1000000 || meta.v[15] != chunk {
				t.Fatalf("message %d chunk %d: %v", i, chunk, meta)
			}
		}
		if !bytes.Equal(whole, content(1000000)) {
			t.Fatalf("message %d differs", i)
		}
	}
}

// The ceilings: what the broker does for a client that costs nearly nothing. NB_ADDR names a broker in another process.

func dialBench(b *testing.B) net.Conn {
	if a := os.Getenv("NB_ADDR"); a != "" {
		c := dial(b, a)
		b.Cleanup(func() { c.Close() })
		return c
	}
	return start(b, &broker{})
}

func BenchmarkSend(b *testing.B) {
	for _, m := range []struct{ size, batch int }{{1024, 1}, {1024, 120}, {100, 1}, {100, 1000}, {5_000_000, 1}} {
		b.Run(fmt.Sprintf("size%d-batch%d", m.size, m.batch), func(b *testing.B) {
			c := dialBench(b)
			frame := sendFrame(1, 5, m.batch, make([]byte, m.size*m.batch), false)
			per := max(1, (256<<10)/len(frame))
			frames := bytes.Repeat(frame, per)
			entries := (b.N + m.batch - 1) / m.batch
			writes := (entries + per - 1) / per
			done := make(chan bool)
			go func() {
				in := make([]byte, 1<<20)
				seen := 0 // receipts, found by their fixed head: all but the entry id has one length
				var left []byte
				for seen < writes*per {
					n, err := c.Read(in[copy(in, left):])
					if err != nil {
						b.Error(err)
						break
					}
					buf := in[:len(left)+n]
					for len(buf) >= 4 {
						total := int(binary.BigEndian.Uint32(buf)) + 4
						if len(buf) < total {
							break
						}
						seen++
						buf = buf[total:]
					}
					left = append(left[:0], buf...)
				}
				close(done)
			}()
			b.SetBytes(int64(m.size))
			b.ResetTimer()
			for range writes {
				c.Write(frames)
			}
			<-done
		})
	}
}

func BenchmarkDeliver(b *testing.B) {
	for _, m := range []string{"size1024", "size1024-batch100", "size100", "size100-batch1000", "size26214400-chunk5000000"} {
		b.Run(m, func(b *testing.B) {
			c := dialBench(b).(*net.TCPConn)
			topic := fmt.Sprintf("nb-%s-count%d", m, b.N)
			subscribe(b, c, topic)
			local := broker{maxMessage: 5 << 20, streams: map[string]*stream{}}
			s, err := local.streamOf(topic)
			if err != nil {
				b.Fatal(err)
			}
			total := int64(0)
			var head []byte
			for k := (consumer{id: 4, stream: s, permits: 1 << 30, left: s.count}); k.deliverable(); {
				var p *part
				head, p = k.appendHead(head[:0], 1<<40)
				total += int64(len(head) + len(p.payload))
			}
			var size int64
			fmt.Sscanf(m, "size%d", &size)
			b.SetBytes(size)
			b.ResetTimer()
			c.Write(flow(1 << 30))
			raw, _ := c.SyscallConn()
			for got := int64(0); got < total; {
				raw.Read(func(fd uintptr) bool { // dropped in the kernel
					n, errno := call(syscall.SYS_RECVFROM, int(fd), nil, 4<<20, syscall.MSG_TRUNC)
					got += int64(max(n, 0))
					if errno == 0 && n == 0 {
						b.Fatal("closed")
					}
					return errno != syscall.EAGAIN
				})
			}
		})
	}
}
