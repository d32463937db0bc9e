/* aurora-output: bounds the output of the tasks of a Mesos agent. */
#include "mesos/agent/output/program.h"

int main(int argc, char **argv)
{
    return output_program(argc, argv);
}
