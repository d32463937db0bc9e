/* aurora-volume: packs or fills a persistent volume for the scheduler. */
#include "mesos/agent/transfer/program.h"

int main(int argc, char **argv)
{
    return transfer_program(argc, argv);
}
