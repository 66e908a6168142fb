package main

import "math"

// YCSB draws a rank from a Zipfian distribution over many more items than any store has, and hashes it to a record. So popular
// records lie anywhere. The most popular one gets 3.8% of the operations.
const (
	zipfItems = 1e10
	zipfSkew  = 0.99
)

var (
	zipfSum = zeta(zipfItems)
	zipfEta = (1 - math.Pow(2/zipfItems, 1-zipfSkew)) / (1 - zeta(2)/zipfSum)
)

// zeta returns the sum of the weights of the first n ranks. An integral stands in for all but the first thousand.
func zeta(n float64) (sum float64) {
	exact := min(n, 1000)
	for i := 1.0; i <= exact; i++ {
		sum += math.Pow(i, -zipfSkew)
	}
	return sum + (math.Pow(n+0.5, 1-zipfSkew)-math.Pow(exact+0.5, 1-zipfSkew))/(1-zipfSkew)
}

// zipfRank turns a uniform number of [0, 1) into a rank from 0 on. The method is that of Gray and others, "Quickly Generating
// Billion-Record Synthetic Databases".
func zipfRank(u float64) uint64 {
	if u*zipfSum < 1 {
		return 0
	}
	return max(1, uint64(zipfItems*math.Pow(1-zipfEta*(1-u), 1/(1-zipfSkew))))
}

// popular turns a uniform number of [0, 1) into one of so many records.
func popular(u float64, records uint64) uint64 { return scatter(zipfRank(u)+1) % records }
