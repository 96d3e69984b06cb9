// Command stub-broker is a stub Apache Pulsar broker that measures client libraries at their own limit: it stores
// nothing, acknowledges every send at once and feeds consumers generated messages. One thread runs one epoll loop.
package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
)

// BaseCommand.Type. The submessage of a command has the command's type as its field number.
const (
	tConnect                   = 2
	tConnected                 = 3
	tSubscribe                 = 4
	tProducer                  = 5
	tSend                      = 6
	tSendReceipt               = 7
	tSendError                 = 8
	tMessage                   = 9
	tAck                       = 10
	tFlow                      = 11
	tUnsubscribe               = 12
	tSuccess                   = 13
	tError                     = 14
	tCloseProducer             = 15
	tCloseConsumer             = 16
	tProducerSuccess           = 17
	tPing                      = 18
	tPong                      = 19
	tRedeliver                 = 20
	tPartitionMetadata         = 21
	tPartitionMetadataResponse = 22
	tLookup                    = 23
	tLookupResponse            = 24
	tSeek                      = 28
	tGetLastMessageID          = 29
	tGetLastMessageIDResponse  = 30
	tGetSchema                 = 34
	tGetSchemaResponse         = 35
	tAckResponse               = 38
	tGetOrCreateSchema         = 39
	tGetOrCreateSchemaResponse = 40
)

const (
	magic         = 0x0e01
	ledgerID      = 1
	framePadding  = 10 << 10 // what a frame may exceed max_message_size by, as in the real broker
	readBuffer    = 64 << 10
	largeFrame    = 32 << 10 // a payload from here on is dropped inside the kernel, not copied
	peek          = 256      // what is read of the next frame after such a payload: room for its command
	readBudget    = 512 << 10
	gatherBytes   = 512 << 10
	gatherVectors = 1000 // the kernel takes 1024
	writeBudget   = 1 << 20
	errorUnknown  = 0
	errorChecksum = 9
	errorNoTopic  = 11
	protocolV21   = 21
	lookupConnect = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ---- protobuf ----

type field struct {
	num protowire.Number
	v   uint64
	s   []byte
}

var errWire = errors.New("malformed protobuf")

// next takes one field off b.
func next(b []byte) (f field, rest []byte, err error) {
	num, typ, n := protowire.ConsumeTag(b)
	if n < 0 {
		return f, nil, errWire
	}
	f.num, b = num, b[n:]
	switch typ {
	case protowire.VarintType:
		f.v, n = protowire.ConsumeVarint(b)
	case protowire.BytesType:
		f.s, n = protowire.ConsumeBytes(b)
	default:
		n = protowire.ConsumeFieldValue(num, typ, b)
	}
	if n < 0 {
		return f, nil, errWire
	}
	return f, b[n:], nil
}

// fields is a decoded control command: the last varint and the last bytes of each low field number.
type fields struct {
	v [16]uint64
	s [16]string
	n [16]int // how often the field came
}

func decode(b []byte) (d fields, err error) {
	var f field
	for len(b) > 0 {
		if f, b, err = next(b); err != nil {
			return d, err
		}
		if int(f.num) < len(d.v) {
			d.v[f.num], d.s[f.num] = f.v, string(f.s)
			d.n[f.num]++
		}
	}
	return d, nil
}

func putVarint(b []byte, num protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), v)
}

func putBytes[T string | []byte](b []byte, num protowire.Number, s T) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, num, protowire.BytesType), uint64(len(s)))
	return append(b, s...)
}

func messageID(ledger, entry uint64) []byte { return putVarint(putVarint(nil, 1, ledger), 2, entry) }

// ---- what a topic delivers ----

// stream is what every subscription to one topic receives, encoded once and shared.
type stream struct {
	size, batch, chunks int
	count               int64   // messages; -1 is endless
	parts               []*part // chunked: one a chunk; else the full entry and, if the count leaves a rest, the last
}

// part is an entry's payload with the metadata that does not change, and what its checksum needs.
type part struct {
	payload  []byte
	messages int64 // the messages this entry completes
	permits  int64
	meta     []byte         // metadata after publish_time
	metaEnd  []byte         // metadata after uuid, only for a chunk
	crc      uint32         // of the payload
	shift    [4][256]uint32 // moves the crc of what precedes the payload past the payload
}

var topicPattern = regexp.MustCompile(`nb-size(\d+)(?:-batch(\d+))?(?:-chunk(\d+))?(?:-count(\d+))?$`)

// streamOf reads the stream a topic's name asks for; nil when it names none.
func (b *broker) streamOf(topic string) (*stream, error) {
	m := topicPattern.FindStringSubmatch(topic)
	if m == nil {
		return nil, nil
	}
	if s := b.streams[m[0]]; s != nil {
		return s, nil
	}
	num := func(s string, without int64) int64 {
		if s == "" {
			return without
		}
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			return -2
		}
		return n
	}
	size, batch, chunk, count := num(m[1], 0), num(m[2], 1), num(m[3], 1), num(m[4], -1)
	if m[3] == "" {
		chunk = max(size, 1)
	}
	if size < 0 || size > 1<<30 || batch < 1 || batch > 1<<20 || chunk < 1 || count < -1 || m[3] != "" && batch > 1 {
		return nil, fmt.Errorf("topic %q asks for a stream that can't be made", topic)
	}
	if entry := min(chunk, size) * batch; entry > int64(b.maxMessage) {
		return nil, fmt.Errorf("topic %q asks for entries of %d bytes, above max_message_size", topic, entry)
	}
	s := &stream{size: int(size), batch: int(batch), count: count}
	switch payload := content(s.size); {
	case m[3] != "":
		s.chunks = max(1, (s.size+int(chunk)-1)/int(chunk))
		for i := range s.chunks {
			p := newPart(payload[i*int(chunk):min((i+1)*int(chunk), s.size)], s.size, 1)
			p.metaEnd = putVarint(putVarint(putVarint(nil, 27, uint64(s.chunks)), 28, uint64(s.size)), 29, uint64(i))
			if i < s.chunks-1 {
				p.messages = 0
			}
			s.parts = append(s.parts, p)
		}
	case batch == 1:
		s.parts = append(s.parts, newPart(payload, s.size, 1))
	default:
		s.parts = append(s.parts, batched(payload, batch))
		if rest := count % batch; count > 0 && rest > 0 {
			s.parts = append(s.parts, batched(payload, rest))
		}
	}
	b.streams[m[0]] = s
	return s, nil
}

// content is the payload of every message of a size; byte i is i ^ i>>8 ^ i>>16, so that misplaced chunks show.
func content(size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(i ^ i>>8 ^ i>>16)
	}
	return b
}

func batched(payload []byte, n int64) *part {
	single := putVarint(nil, 3, uint64(len(payload))) // SingleMessageMetadata: payload_size
	var b []byte
	for range n {
		b = binary.BigEndian.AppendUint32(b, uint32(len(single)))
		b = append(append(b, single...), payload...)
	}
	p := newPart(b, len(b), n)
	p.meta = putVarint(p.meta, 11, uint64(n)) // num_messages_in_batch
	return p
}

func newPart(payload []byte, uncompressed int, messages int64) *part {
	p := &part{payload: payload, messages: messages, permits: messages, crc: crc32.Checksum(payload, castagnoli)}
	p.meta = putVarint(nil, 9, uint64(uncompressed))
	// A crc's register after some zero bytes is linear in the register before, so 32 runs give the whole map.
	zeros := make([]byte, len(payload))
	var basis [32]uint32
	for i := range basis {
		basis[i] = ^crc32.Update(^(uint32(1) << i), castagnoli, zeros)
	}
	for k := range p.shift {
		for b := range p.shift[k] {
			for bit := range 8 {
				if b>>bit&1 == 1 {
					p.shift[k][b] ^= basis[8*k+bit]
				}
			}
		}
	}
	return p
}

// checksum is the crc of head followed by the payload.
func (p *part) checksum(head []byte) uint32 {
	c := crc32.Update(0, castagnoli, head)
	return p.shift[0][byte(c)] ^ p.shift[1][byte(c>>8)] ^ p.shift[2][byte(c>>16)] ^ p.shift[3][byte(c>>24)] ^ p.crc
}

// lastEntry is the entry id of the last entry, all ones for none.
func (s *stream) lastEntry() uint64 {
	switch {
	case s.count < 0:
		return 1<<62 - 1
	case s.chunks > 0:
		return uint64(s.count*int64(s.chunks) - 1)
	}
	return uint64((s.count+int64(s.batch)-1)/int64(s.batch) - 1)
}

type consumer struct {
	id       uint64
	stream   *stream
	permits  int64
	entry    uint64
	sequence uint64 // of the next message
	chunk    int
	left     int64
}

func (k *consumer) deliverable() bool { return k.permits > 0 && k.left != 0 && k.stream != nil }

// appendHead appends the next MESSAGE frame up to its payload and moves the consumer on.
func (k *consumer) appendHead(b []byte, now uint64) ([]byte, *part) {
	s := k.stream
	p := s.parts[k.chunk]
	if s.chunks == 0 && k.left > 0 && k.left < int64(s.batch) {
		p = s.parts[1]
	}
	start := len(b)
	b = append(b, 0, 0, 0, 0, 0, 0, 0, 0, 0x08, tMessage, tMessage<<3|2, 0)
	sub := len(b)
	b = protowire.AppendVarint(append(b, 0x08), k.id)
	b = append(b, 0x12, 0, 0x08, ledgerID, 0x10)
	id := len(b) - 3
	b = protowire.AppendVarint(b, k.entry)
	b[id-1], b[sub-1] = byte(len(b)-id), byte(len(b)-sub) // both below 128
	command := len(b) - start - 8

	b = append(b, magic>>8, magic&0xff, 0, 0, 0, 0, 0, 0, 0, 0)
	meta := len(b)
	b = append(b, producerField...)
	b = protowire.AppendVarint(append(b, 0x10), k.sequence)
	b = protowire.AppendVarint(append(b, 0x18), now)
	b = append(b, p.meta...)
	if s.chunks > 0 {
		var uuid [32]byte
		b = putBytes(b, 26, strconv.AppendUint(append(uuid[:0], "stub-broker-"...), k.sequence, 10))
		b = append(b, p.metaEnd...)
	}
	binary.BigEndian.PutUint32(b[meta-4:], uint32(len(b)-meta))
	binary.BigEndian.PutUint32(b[meta-8:], p.checksum(b[meta-4:]))
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4+len(p.payload)))
	binary.BigEndian.PutUint32(b[start+4:], uint32(command))

	k.permits -= p.permits
	k.entry++
	k.sequence += uint64(p.messages)
	if k.left > 0 {
		k.left -= p.messages
	}
	if k.chunk++; k.chunk >= s.chunks {
		k.chunk = 0
	}
	return b, p
}

var producerField = putBytes(nil, 1, "stub-broker")

// ---- a connection ----

// report is the line printed at a connection's end.
type report struct {
	Client       string  `json:"client"`
	Sends        int64   `json:"sends"`
	Messages     int64   `json:"messages"`
	BytesIn      int64   `json:"bytes_in"`
	BytesOut     int64   `json:"bytes_out"`
	Delivered    int64   `json:"delivered"`     // messages
	Entries      int64   `json:"entries"`       // MESSAGE frames
	Permits      int64   `json:"permits"`       // granted by FLOW
	Acked        int64   `json:"acked"`         // message ids in ACK commands
	AckCommands  int64   `json:"ack_commands"`  //
	ChecksumBad  int64   `json:"checksum_bad"`  // only with -verify
	ChecksumNone int64   `json:"checksum_none"` // only with -verify
	ActiveMs     float64 `json:"active_ms"`     // first SEND, FLOW or ACK to the last of them or of MESSAGE
	CPUMs        float64 `json:"cpu_ms"`        // of this process since the first of them
}

type sending struct {
	producer, sequence, highest uint64
	hasHighest                  bool
}

type conn struct {
	fd     int
	events uint32
	buf    []byte
	r, w   int

	skip  int // payload bytes still to drop; buf holds nothing else then
	large bool
	send  *sending // whose payload that is; nil: not a SEND's
	slot  sending
	check bool // the payload has a checksum to verify
	want  uint32
	got   uint32

	out, spare []byte // control frames to write, and the buffer that an unfinished write may still use
	heads      []byte
	vec        []syscall.Iovec
	at         int // first of vec not fully written

	consumers []*consumer
	turn      int
	report    report
	active    bool // SEND, FLOW or ACK came in this turn
	first     time.Time
	last      time.Time
	firstCPU  time.Duration
}

var errGone = errors.New("connection closed")

type broker struct {
	port       int
	maxMessage int
	verify     bool
	spin       bool
	entry      uint64 // of the next SEND's message id
	names      int
	epoll      int
	conns      map[int]*conn
	streams    map[string]*stream // by what a topic's name asks for
}

// call does a system call that can't block, without telling the scheduler.
func call(nr uintptr, fd int, p unsafe.Pointer, n, flags int) (int, syscall.Errno) {
	for {
		got, _, errno := syscall.RawSyscall6(nr, uintptr(fd), uintptr(p), uintptr(n), uintptr(flags), 0, 0)
		if errno != syscall.EINTR {
			return int(got), errno
		}
	}
}

// readable reads and handles what has come, up to a budget, then writes the answers together.
func (b *broker) readable(c *conn) error {
	for budget := readBudget; budget > 0; {
		var n, room int
		var errno syscall.Errno
		drop := c.skip >= largeFrame && !b.verify
		if drop {
			room = c.skip
			n, errno = call(syscall.SYS_RECVFROM, c.fd, nil, room, syscall.MSG_TRUNC)
		} else {
			if room = len(c.buf) - c.w; c.large && c.skip == 0 && !b.verify {
				room = min(room, peek)
			}
			n, errno = call(syscall.SYS_RECVFROM, c.fd, unsafe.Pointer(&c.buf[c.w]), room, 0)
		}
		if errno == syscall.EAGAIN {
			break
		}
		if errno != 0 || n == 0 {
			return errGone
		}
		c.report.BytesIn += int64(n)
		budget -= n
		if drop {
			if c.skip -= n; c.skip == 0 {
				b.received(c)
			}
		} else {
			c.w += n
			if err := b.parse(c); err != nil {
				return err
			}
		}
		if n < room {
			break
		}
	}
	if c.active {
		c.active = false
		c.last = time.Now()
		if c.first.IsZero() {
			c.first, c.firstCPU = c.last, cpu()
		}
	}
	return b.write(c)
}

// parse handles the whole commands in the buffer.
func (b *broker) parse(c *conn) error {
	for {
		if c.skip > 0 {
			n := min(c.skip, c.w-c.r)
			if c.check {
				c.got = crc32.Update(c.got, castagnoli, c.buf[c.r:c.r+n])
			}
			c.r += n
			if c.skip -= n; c.skip > 0 {
				break
			}
			b.received(c)
		}
		in := c.buf[c.r:c.w]
		if len(in) < 8 {
			break
		}
		total, size := int(binary.BigEndian.Uint32(in)), int(binary.BigEndian.Uint32(in[4:]))
		if size > total-4 || total > b.maxMessage+framePadding {
			return fmt.Errorf("frame of %d bytes with a command of %d", total, size)
		}
		payload := total - 4 - size
		sum := 0
		if b.verify && payload >= 6 {
			sum = 6
		}
		if need := 8 + size + sum; len(in) < need {
			if need > len(c.buf) {
				c.buf = append(make([]byte, 0, need+readBuffer), in...)
				c.buf, c.r, c.w = c.buf[:cap(c.buf)], 0, len(in)
			}
			break
		}
		c.r += 8 + size
		c.skip, c.send, c.check = payload, nil, false
		if err := b.command(c, in[8:8+size]); err != nil {
			return err
		}
		c.large = payload >= largeFrame
		if sum > 0 && c.send != nil {
			if head := in[8+size:]; binary.BigEndian.Uint16(head) == magic {
				c.check, c.got, c.want = true, 0, binary.BigEndian.Uint32(head[2:])
				c.r += sum
				c.skip -= sum
			} else {
				c.report.ChecksumNone++
			}
		}
		if c.skip == 0 {
			b.received(c)
		}
	}
	if c.r > 0 {
		c.w = copy(c.buf, c.buf[c.r:c.w])
		c.r = 0
	}
	return nil
}

// received answers a SEND whose payload has all come.
func (b *broker) received(c *conn) {
	s := c.send
	if s == nil {
		return
	}
	c.send = nil
	if c.check && c.got != c.want {
		c.report.ChecksumBad++
		body := putVarint(putVarint(putVarint(nil, 1, s.producer), 2, s.sequence), 3, errorChecksum)
		c.reply(tSendError, putBytes(body, 4, "checksum failed"))
		return
	}
	o := c.out
	start := len(o)
	o = append(o, 0, 0, 0, 0, 0, 0, 0, 0, 0x08, tSendReceipt, tSendReceipt<<3|2, 0)
	sub := len(o)
	o = protowire.AppendVarint(append(o, 0x08), s.producer)
	o = protowire.AppendVarint(append(o, 0x10), s.sequence)
	o = append(o, 0x1a, 0, 0x08, ledgerID, 0x10)
	id := len(o) - 3
	o = protowire.AppendVarint(o, b.entry)
	b.entry++
	o[id-1] = byte(len(o) - id)
	if s.hasHighest {
		o = protowire.AppendVarint(append(o, 0x20), s.highest)
	}
	o[sub-1] = byte(len(o) - sub) // below 128
	binary.BigEndian.PutUint32(o[start:], uint32(len(o)-start-4))
	binary.BigEndian.PutUint32(o[start+4:], uint32(len(o)-start-8))
	c.out = o
}

// reply queues a command without payload.
func (c *conn) reply(typ protowire.Number, body []byte) {
	cmd := putBytes(putVarint(nil, 1, uint64(typ)), typ, body)
	c.out = binary.BigEndian.AppendUint32(c.out, uint32(len(cmd)+4))
	c.out = binary.BigEndian.AppendUint32(c.out, uint32(len(cmd)))
	c.out = append(c.out, cmd...)
}

func (b *broker) command(c *conn, cmd []byte) (err error) {
	var f field
	var typ uint64
	var num protowire.Number
	var sub []byte
	for len(cmd) > 0 {
		if f, cmd, err = next(cmd); err != nil {
			return err
		}
		if f.num == 1 {
			typ = f.v
		} else {
			num, sub = f.num, f.s
		}
	}
	if protowire.Number(typ) != num {
		return fmt.Errorf("command of type %d holds field %d", typ, num)
	}
	switch typ {
	case tSend:
		c.active = true
		c.report.Sends++
		c.slot = sending{}
		c.send = &c.slot
		messages := int64(1)
		for len(sub) > 0 {
			if f, sub, err = next(sub); err != nil {
				return err
			}
			switch f.num {
			case 1:
				c.slot.producer = f.v
			case 2:
				c.slot.sequence = f.v
			case 3:
				messages = int64(f.v)
			case 6:
				c.slot.highest, c.slot.hasHighest = f.v, true
			}
		}
		c.report.Messages += messages
		return nil
	case tAck:
		c.active = true
		c.report.AckCommands++
		var id, request uint64
		answer := false
		for len(sub) > 0 {
			if f, sub, err = next(sub); err != nil {
				return err
			}
			switch f.num {
			case 1:
				id = f.v
			case 3:
				c.report.Acked++
			case 8:
				request, answer = f.v, true
			}
		}
		if answer {
			c.reply(tAckResponse, putVarint(putVarint(nil, 1, id), 6, request))
		}
		return nil
	}

	d, err := decode(sub)
	if err != nil {
		return err
	}
	switch typ {
	case tConnect:
		c.report.Client = d.s[1]
		body := putVarint(putBytes(nil, 1, "stub-broker"), 2, min(max(d.v[4], 0), protocolV21))
		c.reply(tConnected, putVarint(body, 3, uint64(b.maxMessage)))
	case tPartitionMetadata:
		c.reply(tPartitionMetadataResponse, putVarint(putVarint(putVarint(nil, 1, 0), 2, d.v[2]), 3, 0))
	case tLookup:
		body := putBytes(nil, 1, fmt.Sprintf("pulsar://127.0.0.1:%d", b.port))
		c.reply(tLookupResponse, putVarint(putVarint(putVarint(body, 3, lookupConnect), 4, d.v[2]), 5, 1))
	case tGetSchema:
		body := putVarint(putVarint(nil, 1, d.v[1]), 2, errorNoTopic)
		c.reply(tGetSchemaResponse, putBytes(body, 3, "Topic not found or no-schema"))
	case tGetOrCreateSchema:
		c.reply(tGetOrCreateSchemaResponse, putBytes(putVarint(nil, 1, d.v[1]), 4, make([]byte, 8)))
	case tProducer:
		name := d.s[4]
		if name == "" {
			name = fmt.Sprintf("stub-broker-%d", b.names)
			b.names++
		}
		version := make([]byte, 8)
		if d.n[7] == 0 { // no schema: empty, but there, as the Java client wants it
			version = nil
		}
		body := putVarint(putBytes(putVarint(nil, 1, d.v[3]), 2, name), 3, 1<<64-1)
		c.reply(tProducerSuccess, putVarint(putBytes(body, 4, version), 6, 1))
	case tSubscribe:
		s, err := b.streamOf(d.s[1])
		if err != nil {
			c.fail(d.v[5], err.Error())
			break
		}
		k := &consumer{id: d.v[4], stream: s}
		if s == nil {
			fmt.Fprintf(os.Stderr, "stub-broker: %s asks for no nb- stream, so nothing is delivered\n", d.s[1])
		} else {
			k.left = s.count
		}
		c.drop(k.id)
		c.consumers = append(c.consumers, k)
		c.reply(tSuccess, putVarint(nil, 1, d.v[5]))
	case tFlow:
		c.active = true
		c.report.Permits += int64(d.v[2])
		if k := c.find(d.v[1]); k != nil {
			k.permits += int64(d.v[2])
		}
	case tUnsubscribe, tCloseConsumer:
		c.drop(d.v[1])
		c.reply(tSuccess, putVarint(nil, 1, d.v[2]))
	case tCloseProducer, tSeek:
		c.reply(tSuccess, putVarint(nil, 1, d.v[2]))
	case tGetLastMessageID:
		last := messageID(1<<64-1, 1<<64-1)
		if k := c.find(d.v[1]); k != nil && k.stream != nil && k.stream.count != 0 {
			s := k.stream
			last = messageID(ledgerID, s.lastEntry())
			if s.batch > 1 {
				last = putVarint(last, 4, uint64(s.parts[len(s.parts)-1].messages-1))
			}
		}
		c.reply(tGetLastMessageIDResponse, putVarint(putBytes(nil, 1, last), 2, d.v[2]))
	case tPing:
		c.reply(tPong, nil)
	case tPong, tRedeliver:
	default:
		if d.n[1] > 0 && d.s[1] == "" { // every other request has its id there
			c.fail(d.v[1], fmt.Sprintf("stub-broker does not know command %d", typ))
		} else {
			fmt.Fprintf(os.Stderr, "stub-broker: command %d is not known\n", typ)
		}
	}
	return nil
}

func (c *conn) fail(request uint64, why string) {
	c.reply(tError, putBytes(putVarint(putVarint(nil, 1, request), 2, errorUnknown), 3, why))
}

func (c *conn) find(id uint64) *consumer {
	for _, k := range c.consumers {
		if k.id == id {
			return k
		}
	}
	return nil
}

func (c *conn) drop(id uint64) {
	for i, k := range c.consumers {
		if k.id == id {
			c.consumers = append(c.consumers[:i:i], c.consumers[i+1:]...)
			return
		}
	}
}

// gather lines up the queued control frames and the next messages for one write.
func (c *conn) gather() bool {
	c.vec, c.at, c.heads = c.vec[:0], 0, c.heads[:0]
	c.push(c.out)
	c.out, c.spare = c.spare[:0], c.out
	if len(c.consumers) == 0 {
		return len(c.vec) > 0
	}
	at := time.Now()
	now := uint64(at.UnixMilli())
	entries := c.report.Entries
	c.turn++
	for i := range c.consumers {
		k := c.consumers[(i+c.turn)%len(c.consumers)]
		for bytes := 0; bytes < gatherBytes && len(c.vec) < gatherVectors && k.deliverable(); {
			start := len(c.heads)
			var p *part
			c.heads, p = k.appendHead(c.heads, now)
			c.push(c.heads[start:])
			c.push(p.payload)
			bytes += len(c.heads) - start + len(p.payload)
			c.report.Entries++
			c.report.Delivered += p.messages
		}
	}
	if c.report.Entries > entries {
		c.last = at
	}
	return len(c.vec) > 0
}

func (c *conn) push(b []byte) {
	if len(b) > 0 {
		c.vec = append(c.vec, syscall.Iovec{Base: &b[0], Len: uint64(len(b))})
	}
}

// write sends what is due until the socket is full or the budget spent; the loop calls again while anything is left.
func (b *broker) write(c *conn) error {
	full := false
	for budget := writeBudget; budget > 0 && !full; {
		if c.at == len(c.vec) && !c.gather() {
			break
		}
		n, errno := call(syscall.SYS_WRITEV, c.fd, unsafe.Pointer(&c.vec[c.at]), len(c.vec)-c.at, 0)
		if errno == syscall.EAGAIN {
			full = true
			break
		}
		if errno != 0 {
			return errGone
		}
		c.report.BytesOut += int64(n)
		budget -= n
		for c.at < len(c.vec) && n >= int(c.vec[c.at].Len) {
			n -= int(c.vec[c.at].Len)
			c.at++
		}
		if c.at < len(c.vec) {
			v := &c.vec[c.at]
			v.Base = (*byte)(unsafe.Add(unsafe.Pointer(v.Base), n))
			v.Len -= uint64(n)
			full = true
		}
	}
	events := uint32(syscall.EPOLLIN)
	if c.due() {
		events |= syscall.EPOLLOUT
	}
	if events != c.events {
		c.events = events
		return os.NewSyscallError("epoll_ctl", syscall.EpollCtl(b.epoll, syscall.EPOLL_CTL_MOD, c.fd,
			&syscall.EpollEvent{Events: events, Fd: int32(c.fd)}))
	}
	return nil
}

func (c *conn) due() bool {
	if c.at < len(c.vec) || len(c.out) > 0 {
		return true
	}
	for _, k := range c.consumers {
		if k.deliverable() {
			return true
		}
	}
	return false
}

// ---- the loop ----

func cpu() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func (b *broker) accept(listener int) error {
	for {
		fd, _, err := syscall.Accept4(listener, syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC)
		if err == syscall.EAGAIN {
			return nil
		}
		if err == syscall.EINTR || err == syscall.ECONNABORTED {
			continue
		}
		if err != nil {
			return os.NewSyscallError("accept", err)
		}
		if err := syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1); err != nil {
			return os.NewSyscallError("setsockopt", err)
		}
		// Away from a default such as bbr, which paces and, at times, shrinks what is in flight. The client's own
		// socket keeps the system's default.
		if err := syscall.SetsockoptString(fd, syscall.IPPROTO_TCP, syscall.TCP_CONGESTION, "reno"); err != nil {
			return os.NewSyscallError("setsockopt", err)
		}
		b.conns[fd] = &conn{fd: fd, events: syscall.EPOLLIN, buf: make([]byte, readBuffer)}
		if err := b.watch(fd); err != nil {
			return err
		}
	}
}

func (b *broker) watch(fd int) error {
	return os.NewSyscallError("epoll_ctl", syscall.EpollCtl(b.epoll, syscall.EPOLL_CTL_ADD, fd,
		&syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)}))
}

func (b *broker) close(c *conn, why error) {
	if why != errGone {
		fmt.Fprintf(os.Stderr, "stub-broker: connection ended: %v\n", why)
	}
	syscall.Close(c.fd)
	delete(b.conns, c.fd)
	if !c.first.IsZero() {
		c.report.ActiveMs = float64(c.last.Sub(c.first).Microseconds()) / 1e3
		c.report.CPUMs = float64((cpu() - c.firstCPU).Microseconds()) / 1e3
	}
	line, _ := json.Marshal(c.report)
	os.Stdout.Write(append(line, '\n'))
}

// listen opens 127.0.0.1:port, or a free port for 0, and sets b.port.
func (b *broker) listen(port int) (int, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, os.NewSyscallError("socket", err)
	}
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return 0, os.NewSyscallError("setsockopt", err)
	}
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return 0, os.NewSyscallError("bind", err)
	}
	if err := syscall.Listen(fd, 1024); err != nil {
		return 0, os.NewSyscallError("listen", err)
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		return 0, os.NewSyscallError("getsockname", err)
	}
	b.port = bound.(*syscall.SockaddrInet4).Port
	return fd, nil
}

// serve runs until something can be read from stop, then ends the connections.
func (b *broker) serve(listener, stop int) (err error) {
	runtime.LockOSThread()
	b.conns, b.streams = map[int]*conn{}, map[string]*stream{}
	if b.epoll, err = syscall.EpollCreate1(syscall.EPOLL_CLOEXEC); err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	if err := errors.Join(b.watch(listener), b.watch(stop)); err != nil {
		return err
	}
	events := make([]syscall.EpollEvent, 128)
	timeout := ^uintptr(0)
	if b.spin {
		timeout = 0
	}
	for {
		// Blocks without telling the scheduler: handing the processor over and back at each wait costs more than
		// all the rest. The scheduler ends a wait with a signal when it needs the processor.
		n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_WAIT, uintptr(b.epoll),
			uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), timeout, 0, 0)
		if errno == syscall.EINTR || errno == 0 && n == 0 {
			runtime.Gosched()
			continue
		}
		if errno != 0 {
			return os.NewSyscallError("epoll_wait", errno)
		}
		for _, e := range events[:n] {
			var err error
			switch fd := int(e.Fd); fd {
			case stop:
				for _, c := range b.conns {
					b.close(c, errGone)
				}
				return nil
			case listener:
				if err := b.accept(fd); err != nil {
					return err
				}
			default:
				c := b.conns[fd]
				if e.Events&^syscall.EPOLLOUT != 0 {
					err = b.readable(c) // writes too
				} else {
					err = b.write(c)
				}
				if err != nil {
					b.close(c, err)
				}
			}
		}
	}
}

func main() {
	var b broker
	port := flag.Int("port", 6660, "port on 127.0.0.1, 0 for a free one")
	flag.IntVar(&b.maxMessage, "max-message-size", 5<<20, "max_message_size told to clients")
	flag.BoolVar(&b.verify, "verify", false, "check the crc32c of what is sent (reads every payload)")
	flag.BoolVar(&b.spin, "spin", false, "never sleep: answers some microseconds sooner and takes a whole core")
	flag.Parse()
	if flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}

	var pipe [2]int
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	err := os.NewSyscallError("pipe2", syscall.Pipe2(pipe[:], syscall.O_CLOEXEC))
	go func() {
		<-signals
		syscall.Close(pipe[1])
	}()
	if err == nil {
		var listener int
		if listener, err = b.listen(*port); err == nil {
			fmt.Fprintf(os.Stderr, "stub-broker: listening on 127.0.0.1:%d\n", b.port)
			err = b.serve(listener, pipe[0])
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "stub-broker:", err)
		os.Exit(1)
	}
}
