// The code is in a library, because tests that import an executable are compiled again whenever it
// is linked.
import Program

Weed.main()
