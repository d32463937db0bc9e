#include "mesos/local/agent/network/port_list.h"

#include <ctype.h>
#include <stdlib.h>

/* Returns 0 unless the text begins with a port. */
static unsigned long take_port(const char **text)
{
    if (!isdigit((unsigned char)**text)) return 0;
    char *end;
    unsigned long port = strtoul(*text, &end, 10);
    *text = end;
    return port <= UINT16_MAX ? port : 0;
}

enum port_list_result port_list_find(const char *list, uint32_t port)
{
    enum port_list_result result = PORT_LIST_LACKS;
    while (*list) {
        unsigned long first = take_port(&list), last = first;
        if (*list == '-') {
            list++;
            last = take_port(&list);
        }
        if (!first || last < first) return PORT_LIST_MALFORMED;
        if (first <= port && port <= last) result = PORT_LIST_HAS;
        if (*list == ',') list++;
    }
    return result;
}
