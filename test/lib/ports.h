/* Ports for tests that close a listener and then use its port again. */
#ifndef AURORA_TEST_PORTS_H
#define AURORA_TEST_PORTS_H

#include <stdint.h>

/* A TCP port of loopback that no other test gets while this process lives. It is below the ephemeral range, from which
 * the system could give it to another socket during a restart. */
uint16_t free_port(void);

#endif
