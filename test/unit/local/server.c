/* The parts of a server that need no process: its resources, lists of ports, and the file of volumes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mesos/local/agent/disk/volume_list.h"
#include "mesos/local/agent/network/port_list.h"
#include "mesos/local/machine.h"

static void assert_offers(struct machine machine, uint32_t agents, const char *given, const char *expected)
{
    struct buf text = { 0 };
    machine_write_resources(&machine, agents, given, &text);
    assert_string_equal(buf_cstr(&text), expected);
    buf_release(&text);
}

static void test_resources(void **state)
{
    (void)state;
    assert_offers((struct machine){ 2000, 25000 }, 1, "", "cpus:1000000.00;mem:1488.00;disk:20904.00;");
    assert_offers((struct machine){ 500, 2000 }, 1, "", "cpus:1000000.00;mem:250.00;disk:1000.00;");
    assert_offers((struct machine){ 10000, 100000 }, 2, "", "cpus:1000000.00;mem:4500.00;disk:45000.00;");
    assert_offers((struct machine){ 2000, 25000 }, 1, "cpus:8; disk(a):5", "mem:1488.00;cpus:8; disk(a):5");
}

static void test_port_lists(void **state)
{
    (void)state;
    assert_int_equal(port_list_find("", 80), PORT_LIST_LACKS);
    assert_int_equal(port_list_find("80,90-92", 92), PORT_LIST_HAS);
    assert_int_equal(port_list_find("80,90-92", 89), PORT_LIST_LACKS);
    const char *malformed[] = { "0", "65536", "9-8", "80-", "-80", "80,,81", "80 81", "80/tcp", "1-2-3" };
    for (size_t i = 0; i < sizeof(malformed) / sizeof(*malformed); i++)
        assert_int_equal(port_list_find(malformed[i], 80), PORT_LIST_MALFORMED);
}

static void test_any_damage_to_a_list_is_noticed(void **state)
{
    (void)state;
    static const char without_header[] = "\n\10\n\4disk\20\0\n\10\n\4disk\20\0";
    struct arena a = { 0 };
    struct buf file = { 0 };
    const volume_list *list = NULL;
    buf_add(&file, without_header, sizeof(without_header) - 1);
    assert_null(volume_list_decode(&file, &a, &list));
    buf_reset(&file);
    volume_list_encode(list, &file);
    assert_null(volume_list_decode(&file, &a, &list));
    assert_int_equal(list->n_resources, 2);

    for (size_t i = 0; i < file.len; i++) {
        uint8_t right = file.data[i];
        while (++file.data[i] != right) assert_non_null(volume_list_decode(&file, &a, &list));
    }
    while (--file.len) assert_non_null(volume_list_decode(&file, &a, &list));

    buf_add(&file, "\xc5\x3e\xa5\x62\xac\xa8\xcd\x3e\x02\x00\x00\x00", 12);
    assert_string_equal(volume_list_decode(&file, &a, &list), "needs a newer mesos-local");
    buf_release(&file);
    arena_release(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_resources),
        cmocka_unit_test(test_port_lists),
        cmocka_unit_test(test_any_damage_to_a_list_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
