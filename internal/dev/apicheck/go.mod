module github.com/chorus-net/chorus/internal/dev/apicheck

go 1.26.0

require golang.org/x/exp v0.0.0-20260718201538-764159d718ef

require golang.org/x/tools v0.52.0 // indirect
