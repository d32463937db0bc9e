/* Modelled sockets have descriptors far above those of real files, so simulated processes have no file limit. */
#include "net/descriptors.h"

void descriptors_raise_limit(void)
{
}

uint32_t descriptors_budget(enum descriptor_use use)
{
    (void)use;
    return INT32_MAX;
}
