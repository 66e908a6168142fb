package main

/*
#cgo LDFLAGS: -Wl,--wrap=mmap

#include <sys/mman.h>

static _Atomic int huge;

static void use_huge_pages(void) { huge = 1; }

void *__real_mmap(void *, size_t, int, int, int, off_t);

// The linker sends the calls of DuckDB's allocator here.
void *__wrap_mmap(void *at, size_t size, int access, int flags, int file, off_t offset) {
	void *memory = __real_mmap(at, size, access, flags, file, offset);
	if (huge && memory != MAP_FAILED && !at && (flags & MAP_ANONYMOUS) && (access & PROT_WRITE) && size >= 2 << 20) {
		madvise(memory, size, MADV_HUGEPAGE); // a kernel that refuses it keeps small pages
	}
	return memory;
}
*/
import "C"

// useHugePages asks the kernel for transparent huge pages in the memory that DuckDB gets from now on. Each query has a new process, and a large
// one spends about a tenth of its time on faults of small pages. DuckDB's allocator is built without an option for this.
func useHugePages() { C.use_huge_pages() }
