#include "admin/api/agents/json.h"

#include "core/base/text.h"

#include <math.h>

int json_each_member(struct jsonin *in, int (*on)(struct jsonin *in, struct str name, void *arg), void *arg)
{
    struct str name;
    int err = jsonin_expect(in, '{');
    if (!err) err = jsonin_enter(in);
    if (err) return err;
    for (bool more = !jsonin_accept(in, '}'); more;) {
        err = jsonin_string(in, &name);
        if (!err) err = jsonin_expect(in, ':');
        if (!err) err = on(in, name, arg);
        if (!err) err = jsonin_more(in, '}', &more);
        if (err) return err;
    }
    jsonin_leave(in);
    return 0;
}

/* The bound keeps sums and products finite: JSON has no infinity. */
int json_number(struct jsonin *in, double *ret)
{
    struct str digits;
    int err = jsonin_number(in, &digits);
    return err || (text_parse_double(digits, ret) && fabs(*ret) < 1e100) ? err : ERR_MALFORMED;
}

int json_each_element(struct jsonin *in, int (*on)(struct jsonin *in, void *arg), void *arg)
{
    int err = jsonin_expect(in, '[');
    if (!err) err = jsonin_enter(in);
    if (err) return err;
    for (bool more = !jsonin_accept(in, ']'); more;) {
        err = on(in, arg);
        if (!err) err = jsonin_more(in, ']', &more);
        if (err) return err;
    }
    jsonin_leave(in);
    return 0;
}
