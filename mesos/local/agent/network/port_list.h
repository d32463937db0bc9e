/* A list of ports and ranges of ports, like "5432,8000-8010". It may be empty. */
#ifndef AURORA_MESOS_LOCAL_PORT_LIST_H
#define AURORA_MESOS_LOCAL_PORT_LIST_H

#include <stdint.h>

enum port_list_result { PORT_LIST_LACKS, PORT_LIST_HAS, PORT_LIST_MALFORMED };

enum port_list_result port_list_find(const char *list, uint32_t port);

#endif
