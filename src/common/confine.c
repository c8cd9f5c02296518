#include "common/confine.h"

#include "common/compiler.h"

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/sched.h>
#include <linux/seccomp.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h> /* __NR_ comes from the kernel; an older C library lacks some SYS_ */
#include <unistd.h>

#if defined(__x86_64__)
#define ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define ARCH AUDIT_ARCH_AARCH64
#elif defined(__riscv) && __riscv_xlen == 64
#define ARCH AUDIT_ARCH_RISCV64
#endif

#ifdef ARCH
#define DENY         (SECCOMP_RET_ERRNO | EPERM)
#define LOAD(member) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, member))
#define IS(number)                                                                                 \
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1), BPF_STMT(BPF_RET | BPF_K, DENY)

/* Refuses all calls of another architecture: their numbers differ, and hookonce makes none. */
static struct sock_filter filter[] = {
    LOAD(arch),
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ARCH, 1, 0),
    BPF_STMT(BPF_RET | BPF_K, DENY),
    LOAD(nr),
#ifdef __x86_64__
    BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, 0x40000000, 0, 1), /* x32 */
    BPF_STMT(BPF_RET | BPF_K, DENY),
#endif
    IS(__NR_execve),
    IS(__NR_execveat),
    IS(__NR_ptrace),
    IS(__NR_process_vm_readv),
    IS(__NR_process_vm_writev),
    IS(__NR_pidfd_getfd),
    IS(__NR_mount),
    IS(__NR_fsopen),
    IS(__NR_open_tree),
    IS(__NR_move_mount),
    IS(__NR_umount2),
    IS(__NR_pivot_root),
    IS(__NR_chroot),
    IS(__NR_setns),
    IS(__NR_unshare),
    IS(__NR_bpf),
    IS(__NR_perf_event_open),
    IS(__NR_userfaultfd),
    IS(__NR_io_uring_setup),
    IS(__NR_init_module),
    IS(__NR_finit_module),
    IS(__NR_delete_module),
    IS(__NR_kexec_load),
    IS(__NR_open_by_handle_at),
    /* no new user namespace, in which a process has all capabilities. The filter cannot see
     * clone3's flags: clone3 is refused, and the C library falls back to clone */
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_clone3, 0, 1),
    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_clone, 0, 3),
    LOAD(args[0]),
    BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, CLONE_NEWUSER, 0, 1),
    BPF_STMT(BPF_RET | BPF_K, DENY),
    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
};

static void filter_calls(void)
{
    struct sock_fprog program = {ARRAY_LEN(filter), filter};

    /* without the flag, older kernels also switch off the processor's speculation */
    if (syscall(__NR_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, &program) !=
        0)
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program); /* Linux 3.10 has no seccomp(2) */
}
#else
static void filter_calls(void)
{
}
#endif

/* AddressSanitizer traces the process to find leaks: disable_core_dumps and confine would prevent
 * that. */
#ifdef __SANITIZE_ADDRESS__
static const bool traced = true;
#else
static const bool traced = false;
#endif

void disable_core_dumps(void)
{
    if (!traced)
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
}

static bool confined;

bool is_confined(void)
{
    return confined && !traced;
}

void confine(void)
{
    if (!traced && !confined && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0)
        filter_calls();
    confined = true;
}
