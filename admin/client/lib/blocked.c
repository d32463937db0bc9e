#include "admin/client/lib/blocked.h"

static bool is_given;

const struct option blocked_options[] = {
    FLAG("even-if-blocked", 0, &is_given, "stop instances even if their replacements cannot start"),
    OPTIONS_END,
};

bool goes_ahead_if_blocked(void)
{
    return is_given;
}

void go_ahead_if_blocked(void)
{
    is_given = true;
}
