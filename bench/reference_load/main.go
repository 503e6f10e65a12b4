// The clients of bench/reference.py: many mail users who behave as in the benchmark that Apache James publishes.
//
// It reads one order a line, and answers each with one line of JSON, so that the launcher can read its meters in between:
//
//	fill FIRST COUNT FOLDERS MAILS BYTES
//	                                  gives these users so many folders, and adds so many mails to each INBOX
//	open imap|jmap COUNT              the first COUNT users log in and do what a client does at its start
//	mix imap|jmap SECONDS PAUSE       each user acts, then waits for PAUSE seconds, give or take 80%
//	only imap|jmap ACTION COUNT       that many users, taken in turn, do one action
//	close imap|jmap
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	imapAddress = flag.String("imap", "127.0.0.1:143", "IMAP host:port")
	jmapAddress = flag.String("jmap", "127.0.0.1:80", "JMAP host:port")
	userPattern = flag.String("user", "user%d@example.org", "the users' names")
	password    = flag.String("pass", "testpass", "the password of every user")
	mailBytes   = flag.Int("bytes", 22000, "the size of a mail that the mix adds")
	atOnce      = flag.Int("at-once", 16, "users who act at once, except in the mix")
)

const patience = 60 * time.Second

type user interface {
	act(action string) error
	close()
}

type share struct {
	action  string
	percent int
}

type protocol struct {
	open  func(number int) (user, error)
	mix   []share
	users []user
	next  int
}

func (p *protocol) draw() string {
	n := rand.IntN(100)
	for _, s := range p.mix {
		if n -= s.percent; n < 0 {
			return s.action
		}
	}
	panic("the shares do not add up")
}

// What has happened since the order was read.
var tally struct {
	sync.Mutex
	took       map[string][]float64
	errors     int
	firstError string
}

// timed runs one command or request.
func timed(name string, work func() error) error {
	began := time.Now()
	err := work()
	took := float64(time.Since(began)) / 1e6
	tally.Lock()
	defer tally.Unlock()
	tally.took[name] = append(tally.took[name], took)
	if err != nil {
		if tally.errors++; tally.errors == 1 {
			tally.firstError = fmt.Sprintf("%s: %.200s", name, err)
		}
	}
	return err
}

type spread struct {
	Count int     `json:"count"`
	P50   float64 `json:"p50"`
	P99   float64 `json:"p99"`
	Max   float64 `json:"max"`
}

func spreadOf(took []float64) spread {
	if len(took) == 0 {
		return spread{}
	}
	slices.Sort(took)
	return spread{len(took), took[len(took)/2], took[len(took)*99/100], took[len(took)-1]}
}

func inParallel(workers, count int, work func(i int)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range workers {
		all.Add(1)
		go func() {
			defer all.Done()
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				work(i)
			}
		}()
	}
	all.Wait()
}

// As in James's benchmark, a user waits for each answer, so a slow server lowers the rate.
func (p *protocol) runMix(length time.Duration, pause float64) {
	end := time.Now().Add(length)
	seconds := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	aPause := func() float64 { return pause * (0.2 + 1.6*rand.Float64()) }
	inParallel(len(p.users), len(p.users), func(i int) {
		// The rest of a pause that is under way, so that the rate is steady from the first second.
		first := aPause()
		for rand.Float64()*1.8*pause > first {
			first = aPause()
		}
		for wait := seconds(first * rand.Float64()); time.Until(end) > wait; wait = seconds(aPause()) {
			time.Sleep(wait)
			p.users[i].act(p.draw())
		}
	})
	time.Sleep(time.Until(end))
}

func main() {
	flag.Parse()
	protocols := map[string]*protocol{"imap": {open: openImap, mix: imapMix}, "jmap": {open: openJmap, mix: jmapMix}}
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		words := strings.Fields(orders.Text())
		number := func(i int) int { n, _ := strconv.Atoi(words[i]); return n }
		p := protocols[words[1]]
		tally.took, tally.errors, tally.firstError = map[string][]float64{}, 0, ""
		began := time.Now()
		switch words[0] {
		case "fill":
			inParallel(*atOnce, number(2), func(i int) { fill(number(1)+i, number(3), number(4), number(5)) })
		case "open":
			p.users = make([]user, number(2))
			inParallel(*atOnce, len(p.users), func(i int) {
				if u, err := p.open(i); err == nil {
					p.users[i] = u
				}
			})
			p.users = slices.DeleteFunc(p.users, func(u user) bool { return u == nil })
			rand.Shuffle(len(p.users), func(i, j int) { p.users[i], p.users[j] = p.users[j], p.users[i] })
		case "mix":
			pause, _ := strconv.ParseFloat(words[3], 64)
			p.runMix(time.Duration(number(2))*time.Second, pause)
		case "only":
			count := min(number(3), len(p.users))
			inParallel(*atOnce, count, func(i int) { p.users[(p.next+i)%len(p.users)].act(words[2]) })
			p.next += count
		case "close":
			inParallel(*atOnce, len(p.users), func(i int) { p.users[i].close() })
			p.users = nil
		default:
			panic("unknown order " + words[0])
		}
		var all []float64
		each := map[string]spread{}
		for name, took := range tally.took {
			all = append(all, took...)
			each[name] = spreadOf(took)
		}
		json.NewEncoder(os.Stdout).Encode(map[string]any{"seconds": time.Since(began).Seconds(), "all": spreadOf(all),
			"each": each, "errors": tally.errors, "first_error": tally.firstError})
	}
}
