"""interrupt_at.py STEP ACTION PROGRAM ARGUMENT...: runs hookonce_cluster.py, and acts when it announces the step.

kill   SIGKILL to the process that announces it
crash  SIGKILL to the mover and its supervisor, as when their host fails
stop   SIGSTOP to the process that announces it
"""
import os
import runpy
import signal
import sys

step, action, *sys.argv = sys.argv[1:]
family = [os.getpid()]
real_fork = os.fork


def fork():
    if child := real_fork():
        family.append(child)
    return child


class Trap:
    def write(self, text):
        sys.__stderr__.write(text)
        if text == "step: " + step:
            for pid in set(family) - {os.getpid()} if action == "crash" else ():
                os.kill(pid, signal.SIGKILL)
            os.kill(os.getpid(), signal.SIGSTOP if action == "stop" else signal.SIGKILL)

    def flush(self):
        sys.__stderr__.flush()


os.fork, sys.stderr = fork, Trap()
sys.path.insert(0, os.path.dirname(sys.argv[0]))
runpy.run_path(sys.argv[0], run_name="__main__")
