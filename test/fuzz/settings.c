/* Every reader of the scheduler's settings files, and cron schedules, on the same bytes. */
#include "admin/api/auth/accounts.h"
#include "admin/server/config/credential_file.h"
#include "admin/server/config/tier_file.h"
#include "core/cron/schedule.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

/* A reader has a message exactly when it fails. */
static void check_outcome(int err, struct buf *message)
{
    assert((err != 0) == (message->len != 0));
    buf_reset(message);
}

/* The stored spelling selects the same times, and is stored unchanged. */
static void check_schedule(struct str text, struct arena *a)
{
    struct schedule typed, stored;
    if (schedule_parse(text, &typed) != 0) return;
    struct str portable = schedule_portable(text, a);
    int err = schedule_parse(portable, &stored);
    assert(!err && memcmp(&typed, &stored, offsetof(struct schedule, is_frequent)) == 0);
    assert(str_eq(schedule_portable(portable, a), portable));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct str bytes = { (const char *)data, (uint32_t)n };
    struct settings s = { 0 };
    struct buf message = { 0 };
    struct json_file tiers = { "file", bytes, &s.arena, &message, NULL }, webhook = tiers, executors = tiers;
    struct json_file notify = tiers;
    check_outcome(notify_file_read(&s.notify, &notify), &message);
    check_outcome(tier_file_read(&s.sched, &tiers), &message);
    check_outcome(webhook_file_read(&s.webhook, &webhook), &message);
    check_outcome(credential_file_read(&s, "file", bytes, &message), &message);
    check_schedule(bytes, &s.arena);

    struct accounts *accounts = NULL;
    struct matcher hashed;
    int err = matcher_find(STR("PasswordMatcher"), &hashed);
    assert(!err);
    check_outcome(accounts_read(bytes, n % 2 ? &hashed : NULL, &accounts, &message), &message);
    accounts_free(accounts);

    if (json_file_parse(&executors)) {
        struct executors_config config = { .custom_executor_config = executors.text };
        check_outcome(executors_new(&config, &s.executors, &message), &message);
    }
    settings_release(&s);
    buf_release(&message);
    return 0;
}
