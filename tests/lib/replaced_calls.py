"""Makes a library function fail in a program, for the faults that strace cannot single out."""
import subprocess
import tempfile
import unittest

import hook

HEADERS = "dlfcn.h", "errno.h", "stdlib.h", "string.h", "sys/mman.h", "sys/prctl.h", "unistd.h"
NO_DIGEST = "int EVP_Digest(void) { return 0; }"  # as OpenSSL fails without memory
needs_plain_allocator = unittest.skipIf(hook.SANITIZED, "AddressSanitizer has its own allocator")


def replace(case, source):
    """Returns the variables with which a program uses the C functions in source. In those, REAL(name) is the original function."""
    directory = tempfile.TemporaryDirectory()
    case.addCleanup(directory.cleanup)
    library = directory.name + "/replaced.so"
    head = "#define _GNU_SOURCE\n#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))\n" + "".join("#include <%s>\n" % name for name in HEADERS)
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-", "-o", library, "-ldl"], input=head + source, text=True, check=True)
    return {"LD_PRELOAD": library}
