/* RESERVE, UNRESERVE, CREATE and DESTROY. A framework learns their result only from its next offer. */
#include "harness.h"

#define OPERATION(name) MESOS__OFFER__OPERATION__TYPE__##name

static struct rig rig;

struct disk {
    double mb;
    const char *role, *principal; /* NULL: unreserved */
    const char *id;               /* NULL: no volume */
    const char *host_path;
};

struct disk_message {
    Mesos__Resource resource;
    Mesos__Value__Scalar scalar;
    Mesos__Resource__ReservationInfo reservation;
    Mesos__Resource__DiskInfo info;
    Mesos__Resource__DiskInfo__Persistence persistence;
    Mesos__Volume volume;
};

static Mesos__Resource *disk_message(struct disk_message *m, struct disk d)
{
    *m = (struct disk_message){ .reservation = MESOS__RESOURCE__RESERVATION_INFO__INIT,
                                .info = MESOS__RESOURCE__DISK_INFO__INIT,
                                .persistence = MESOS__RESOURCE__DISK_INFO__PERSISTENCE__INIT,
                                .volume = MESOS__VOLUME__INIT };
    rig_scalar(&m->resource, &m->scalar, "disk", d.mb);
    m->reservation.principal = m->persistence.principal = (char *)d.principal;
    m->persistence.id = (char *)d.id;
    m->volume.container_path = (char *)"data";
    m->volume.host_path = (char *)d.host_path;
    m->volume.mode = MESOS__VOLUME__MODE__RW;
    m->info.persistence = &m->persistence;
    m->info.volume = &m->volume;
    if (d.role) m->resource.role = (char *)d.role;
    if (d.role) m->resource.reservation = &m->reservation;
    if (d.id) m->resource.disk = &m->info;
    return &m->resource;
}

static struct disk addition; /* for GROW_VOLUME */

/* Returns whether the agent's resources have changed. */
static bool operate(Mesos__Offer__Operation__Type type, struct disk d)
{
    struct disk_message m;
    Mesos__Resource *r = disk_message(&m, d);
    Mesos__Offer__Operation__Reserve reserve = MESOS__OFFER__OPERATION__RESERVE__INIT;
    Mesos__Offer__Operation__Unreserve unreserve = MESOS__OFFER__OPERATION__UNRESERVE__INIT;
    Mesos__Offer__Operation__Create create = MESOS__OFFER__OPERATION__CREATE__INIT;
    Mesos__Offer__Operation__Destroy destroy = MESOS__OFFER__OPERATION__DESTROY__INIT;
    reserve.resources = unreserve.resources = create.volumes = destroy.volumes = &r;
    reserve.n_resources = unreserve.n_resources = create.n_volumes = destroy.n_volumes = 1;
    Mesos__Offer__Operation op = MESOS__OFFER__OPERATION__INIT, *ops = &op;
    op.has_type = true;
    op.type = type;
    op.reserve = &reserve;
    op.unreserve = &unreserve;
    op.create = &create;
    op.destroy = &destroy;
    struct disk_message added;
    Mesos__Offer__Operation__GrowVolume grow = MESOS__OFFER__OPERATION__GROW_VOLUME__INIT;
    grow.volume = r;
    grow.addition = disk_message(&added, addition);
    op.grow_volume = &grow;

    Mesos__OfferID id = MESOS__OFFER_ID__INIT, *ids = &id;
    id.value = rig.offer;
    Mesos__Scheduler__Call__Accept accept = MESOS__SCHEDULER__CALL__ACCEPT__INIT;
    accept.offer_ids = &ids;
    accept.operations = &ops;
    accept.n_offer_ids = accept.n_operations = 1;
    Mesos__Scheduler__Call call = MESOS__SCHEDULER__CALL__INIT;
    call.accept = &accept;

    struct buf before = { 0 }, after = { 0 };
    master_write_state(rig.m, 0, 1, &before);
    buf_reset(&rig.log);
    rig_call_type(&rig, 0, MESOS__SCHEDULER__CALL__TYPE__ACCEPT, &call);
    rig_expect(&rig, "");
    rig_run(&rig, 6100);
    assert_true(rig_said(&rig, "Offers"));
    master_write_state(rig.m, 0, 1, &after);

    const char *was = strstr(buf_cstr(&before), "\"resources\":"), *is = strstr(buf_cstr(&after), "\"resources\":");
    bool has_changed = strncmp(was, is, (size_t)(strstr(was, "\"free\"") - was) + 1) != 0;
    buf_release(&before);
    buf_release(&after);
    return has_changed;
}

static int set_up(void **state)
{
    (void)state;
    rig_open(&rig);
    rig_agents_of(&rig, 1, "cpus:4;mem:1024;disk:1000");
    rig_subscribe_as(&rig, 0, &(struct rig_subscription){ .role = "db", .principal = "ann", .failover_timeout = 10 });
    rig_run(&rig, 50);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    rig_close(&rig);
    return 0;
}

static void a_volume_grows_only_by_its_own_reservation(void **state)
{
    (void)state;
    const struct disk volume = { 100, "db", "ann", "a", NULL };
    assert_true(operate(OPERATION(RESERVE), (struct disk){ 150, "db", "ann", NULL, NULL }));
    assert_true(operate(OPERATION(CREATE), volume));

    const struct disk invalid[] = {
        { .mb = 50 }, { 0, "db", "ann", NULL, NULL }, { 51, "db", "ann", NULL, NULL }, volume
    };
    for (size_t i = 0; i < sizeof(invalid) / sizeof(*invalid); i++) {
        addition = invalid[i];
        assert_false(operate(OPERATION(GROW_VOLUME), volume));
    }
    addition = (struct disk){ 50, "db", "ann", NULL, NULL };
    assert_true(operate(OPERATION(GROW_VOLUME), volume));
    assert_true(operate(OPERATION(DESTROY), (struct disk){ 150, "db", "ann", "a", NULL }));
}

static void invalid_operations_are_dropped(void **state)
{
    (void)state;
    assert_false(operate(OPERATION(RESERVE), (struct disk){ .mb = 100 }));
    assert_false(operate(OPERATION(RESERVE), (struct disk){ 100, "other", "ann", NULL, NULL }));
    assert_false(operate(OPERATION(RESERVE), (struct disk){ 100, "db", "bob", NULL, NULL }));
    assert_false(operate(OPERATION(RESERVE), (struct disk){ 1001, "db", "ann", NULL, NULL }));
    assert_false(operate(OPERATION(CREATE), (struct disk){ 100, NULL, "ann", "a", NULL }));
    assert_false(operate(OPERATION(CREATE), (struct disk){ 100, "db", "ann", "a", NULL }));
    assert_true(operate(OPERATION(RESERVE), (struct disk){ 200, "db", "ann", NULL, NULL }));

    assert_false(operate(OPERATION(CREATE), (struct disk){ 100, "db", "ann", "..", NULL }));
    assert_false(operate(OPERATION(CREATE), (struct disk){ 100, "db", "ann", "a", "/srv" }));
    assert_true(operate(OPERATION(CREATE), (struct disk){ 100, "db", "ann", "a", NULL }));
    assert_false(operate(OPERATION(CREATE), (struct disk){ 100, "db", "ann", "a", NULL }));

    assert_false(operate(OPERATION(UNRESERVE), (struct disk){ 100, "db", "ann", "a", NULL }));
    assert_false(operate(OPERATION(UNRESERVE), (struct disk){ 200, "db", "ann", NULL, NULL }));
    assert_false(operate(OPERATION(DESTROY), (struct disk){ 50, "db", "ann", "a", NULL }));
    assert_true(operate(OPERATION(DESTROY), (struct disk){ 100, "db", "ann", "a", NULL }));
    assert_true(operate(OPERATION(UNRESERVE), (struct disk){ 200, "db", "ann", NULL, NULL }));
    assert_true(operate(OPERATION(RESERVE), (struct disk){ 1000, "db", "ann", NULL, NULL }));
}

static void a_task_takes_a_volume_whole_and_keeps_it(void **state)
{
    (void)state;
    struct disk volume = { 100, "db", "ann", "a", NULL }, half = { 50, "db", "ann", "a", NULL };
    assert_true(operate(OPERATION(RESERVE), (struct disk){ 100, "db", "ann", NULL, NULL }));
    assert_true(operate(OPERATION(CREATE), volume));

    struct disk_message m;
    struct rig_task t = { .id = "t", .agent = rig.offer_agent, .command = "", .cpus = 1, .mem = 32 };
    t.extra = disk_message(&m, half);
    rig_launch(&rig, 0, rig.offer, &t);
    assert_true(rig_said(&rig, "TASK_ERROR"));
    rig_run(&rig, 6100);

    buf_reset(&rig.log);
    t.extra = disk_message(&m, volume);
    rig_launch(&rig, 0, rig.offer, &t);
    rig_run(&rig, 6100);
    assert_false(rig_said(&rig, "TASK_ERROR"));
    assert_false(operate(OPERATION(DESTROY), volume));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_volume_grows_only_by_its_own_reservation, set_up, tear_down),
        cmocka_unit_test_setup_teardown(invalid_operations_are_dropped, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_task_takes_a_volume_whole_and_keeps_it, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
