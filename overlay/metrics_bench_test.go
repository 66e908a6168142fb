package overlay

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// BenchmarkMetricsCost compares the rate of puts by 64 callers in a ring of three peers with metrics and in one without. The rings
// take turns, so that a busy machine slows both alike. The peers with metrics are scraped after each tenth turn, within the time that
// counts. The figure on/off is the ratio of the rates, and on/off-cpu that of the puts in a second of processor time.
func BenchmarkMetricsCost(b *testing.B) {
	const turn = 5000 // puts
	value := make([]byte, 100)
	var rings [2][]*Node
	for i := range rings {
		rings[i] = benchTrio(b, Config{Metrics: i == 1})
		if err := setOrdered(b.Context(), rings[i][0], client.ClassOrdered); err != nil {
			b.Fatal(err)
		}
		if _, err := rings[i][0].WaitWell(b.Context(), nil); err != nil {
			b.Fatal(err)
		}
	}
	for _, class := range []string{client.ClassEventual, client.ClassOrdered} {
		b.Run(class, func(b *testing.B) {
			var took, worked [2]time.Duration
			for round := 0; b.Loop(); round++ {
				for _, on := range []int{round % 2, 1 - round%2} {
					began, work := time.Now(), processorTime()
					err := atOnce(64, turn, func(i int) error {
						_, err := rings[on][i%3].Put(b.Context(), fmt.Sprint(class, "/", i%1000), value)
						return err
					})
					if err != nil {
						b.Fatal(err)
					}
					if on == 1 && round%10 == 0 {
						for _, n := range rings[on] {
							n.Metrics().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics", nil))
						}
					}
					took[on], worked[on] = took[on]+time.Since(began), worked[on]+processorTime()-work
				}
			}
			b.ReportMetric(took[0].Seconds()/took[1].Seconds(), "on/off")
			b.ReportMetric(worked[0].Seconds()/worked[1].Seconds(), "on/off-cpu")
		})
	}
}
