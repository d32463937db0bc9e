/* aurora-output: its command line, its status file and its loop. mesos-local runs the same in a child process. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_PROGRAM_H
#define AURORA_MESOS_AGENT_OUTPUT_PROGRAM_H

/* Returns an exit status if it does not start. Otherwise it ends the process, at SIGTERM or SIGINT. */
int output_program(int argc, char **argv);

#endif
