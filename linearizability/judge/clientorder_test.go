package judge

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// rowsOf returns CSV. Each row has the form "client function value call return".
func rowsOf(rows ...string) string {
	return "client,op,value,call,return,key\n" + strings.ReplaceAll(strings.Join(rows, " x\n")+" x\n", " ", ",")
}

func TestAClientKeepsItsOwnOrderAtEqualTimes(t *testing.T) {
	events := timed(history("0|write|1|ok|1", "0|write|2|ok|2", "0|read|nil|ok|1"), 10, 20, 30, 40, 40, 50)
	ask(t, map[string]question{
		"its own write":           {rowsOf("0 put a 1 3", "0 put b 3 6", "0 get a 6 6"), Options{}, "FAIL", "line 4"},
		"correct":                 {rowsOf("0 put a 1 3", "0 put b 3 6", "0 get b 6 6"), Options{}, "PASS", ""},
		"the write of another":    {rowsOf("0 put a 1 3", "0 put b 3 6", "1 get a 6 6"), Options{}, "PASS", ""},
		"within one instant":      {rowsOf("0 put a 1 3", "0 put b 3 3", "0 get a 3 3"), Options{}, "FAIL", ""},
		"lines in another order":  {rowsOf("0 get a 3 3", "0 put b 3 3", "0 get b 3 3", "0 put a 1 3", "0 get a 3 3"), Options{}, "PASS", ""},
		"a shared name":           {rowsOf("0 put a 1 3", "0 get a 2 4", "0 put b 5 6", "0 get a 6 7"), Options{}, "PASS", ""},
		"declared as shared":      {rowsOf("0 put a 1 3", "0 put b 3 6", "0 get a 6 6"), Options{Map: "client=ignore"}, "PASS", ""},
		"two clients at one time": {rowsOf("0 put a 1 2", "0 put b 3 6", "0 get b 6 7", "1 get a 3 6", "1 get a 6 7"), Options{}, "PASS", "too coarse"},
		"the second of two":       {rowsOf("0 get a 3 6", "0 get a 6 7", "1 put a 1 2", "1 put b 3 6", "1 get a 6 7"), Options{}, "FAIL", ""},
		"a counter":               {rowsOf("0 add 1 1 2", "0 add 1 3 6", "0 read 1 6 7"), Options{}, "FAIL", ""},
		"a queue":                 {rowsOf("0 enqueue a 1 3", "0 enqueue b 3 6", "1 dequeue b 7 8", "1 dequeue a 9 10"), Options{}, "FAIL", ""},
		"events":                  {events, Options{Assume: timeOrder}, "FAIL", ""},
	})
}

func TestATimeoutThatReturnsAtTheEndDoesNotMakeAClientShared(t *testing.T) {
	const rows = "client,op,value,call,return,status\n0,put,c,1,99,timeout\n0,put,a,2,3,ok\n0,put,b,3,6,ok\n0,get,%s,6,7,ok\n"
	ask(t, map[string]question{
		"stale":        {fmt.Sprintf(rows, "a"), Options{}, "FAIL", ""},
		"correct":      {fmt.Sprintf(rows, "b"), Options{}, "PASS", ""},
		"a late write": {fmt.Sprintf(rows, "c"), Options{}, "PASS", ""},
	})
}

func TestAProcessKeepsItsOwnOrderInTheFormatOfRaftlab(t *testing.T) {
	const text = `{"type":"history","version":1,"started":"2026-11-23T12:00:00Z","seed":7}
{"type":"invoke","id":1,"process":0,"kind":"put","key":"k","value":"a","call_ns":1000000}
{"type":"return","id":1,"process":0,"return_ns":2000000,"outcome":"ok"}
{"type":"invoke","id":2,"process":0,"kind":"put","key":"k","value":"b","call_ns":3000000}
{"type":"return","id":2,"process":0,"return_ns":4000000,"outcome":"ok"}
{"type":"invoke","id":3,"process":%d,"kind":"get","key":"k","call_ns":4000000}
{"type":"return","id":3,"process":%[1]d,"return_ns":5000000,"outcome":"ok","got":%q}
`
	ask(t, map[string]question{
		"its own write":        {fmt.Sprintf(text, 0, "a"), Options{}, "FAIL", ""},
		"correct":              {fmt.Sprintf(text, 0, "b"), Options{}, "PASS", ""},
		"the write of another": {fmt.Sprintf(text, 1, "a"), Options{}, "PASS", ""},
	})
}

func TestWholeMillisecondsNeitherHideAStaleReadOfAClientNorCauseOne(t *testing.T) {
	for seed := range either[uint64](testing.Short(), 3, 10) {
		for _, want := range []string{"PASS", "FAIL"} {
			random := rand.New(rand.NewPCG(seed, 2))
			rows := []string{"0 put start 1 2"}
			value := "start"
			calls := []int{3000, 3000, 3000, 3000} // in microseconds
			effects := []int{3100, 3200, 3300, 3400}
			for i := range 300 {
				client := slices.Index(effects, slices.Min(effects))
				function := []string{"get", "put"}[random.IntN(2)]
				if function == "put" {
					value = fmt.Sprint("v", i)
				}
				end := effects[client] + random.IntN(1500)
				rows = append(rows, fmt.Sprint(client, " ", function, " ", value, " ", calls[client]/1000, " ", end/1000))
				calls[client] = end + 20
				effects[client] = calls[client] + random.IntN(1500)
			}

			at := slices.Max(effects)/1000 + 2
			for client := range calls {
				last := "b"
				if want == "FAIL" && client == int(seed%4) {
					last = "a"
				}
				rows = append(rows, fmt.Sprintf("%d put a%[1]d %d %d", client, at, at+1), fmt.Sprintf("%d put b%[1]d %d %d", client, at+2, at+3),
					fmt.Sprintf("%d get %s%[1]d %[3]d %d", client, last, at+3, at+4))
			}
			ask(t, map[string]question{fmt.Sprint("seed ", seed): {rowsOf(rows...), Options{}, want, ""}})
		}
	}
}

func TestAClientIdThatIsZeroEverywhereImpliesNoOrder(t *testing.T) {
	const record = `{"ClientId":%d,"Input":{"Op":%d,"Key":"x","Value":%q},"Output":{"Value":%q},"Call":%d,"Return":%d}` + "\n"
	touching := fmt.Sprintf(record, 0, 1, "b", "", 10, 20) + fmt.Sprintf(record, 0, 0, "", "a", 20, 30)
	ask(t, map[string]question{
		"unset": {fmt.Sprintf(record, 0, 1, "a", "", 1, 5) + touching, Options{}, "PASS", ""},
		"set":   {fmt.Sprintf(record, 1, 1, "a", "", 1, 5) + touching, Options{}, "FAIL", ""},
	})
}
