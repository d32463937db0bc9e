#include "admin/client/lib/clusters_file.h"

#include "core/base/err.h"
#include "core/base/text.h"

enum { ZK_PORT = 2181 };

static const char *read_string(const struct json_file *f, const struct node *cluster, const char *name)
{
    const struct node *n = node_member(cluster, name);
    if (n && n->kind == NODE_STRING) return arena_str(f->arena, str_trim(n->string)).p;
    if (n && n->kind != NODE_NULL) json_file_warning(f, n, "\"%s\" must be a string; it is ignored", name);
    return NULL;
}

static int read_zk_port(const struct json_file *f, const struct node *cluster)
{
    const struct node *n = node_member(cluster, "zk_port");
    double port;
    if (text_parse_double(str_trim(json_file_scalar(n)), &port) && port >= 1 && port <= UINT16_MAX) return (int)port;
    if (n && n->kind != NODE_NULL) json_file_warning(f, n, "\"zk_port\" must be 1 to 65535; %d is used", ZK_PORT);
    return ZK_PORT;
}

int clusters_file_read(struct json_file *f, struct clusters *ret)
{
    static const char form[] = "the file must be a list of clusters, such as [{\"name\": .., \"scheduler_uri\": ..}]";
    const struct node *root = json_file_parse(f);
    if (!root) return ERR_INVALID;
    if (root->kind != NODE_ARRAY && root->kind != NODE_OBJECT) return json_file_error(f, root, form);

    *ret = (struct clusters){ .v = ARENA_ARRAY(f->arena, struct cluster *, node_count(root)) };
    for (const struct node *n = root->first; n; n = n->next) {
        if (n->kind != NODE_OBJECT) return json_file_error(f, n, form);
        struct cluster *c = ARENA_NEW(f->arena, struct cluster);
        *c = (struct cluster){
            .name = read_string(f, n, "name"),
            .scheduler_uri = read_string(f, n, "scheduler_uri"),
            .proxy_url = read_string(f, n, "proxy_url"),
            .zk = read_string(f, n, "zk"),
            .zk_port = read_zk_port(f, n),
            .scheduler_zk_path = read_string(f, n, "scheduler_zk_path"),
            .auth_mechanism = read_string(f, n, "auth_mechanism"),
            .ca_file = read_string(f, n, "ca_file"),
            .slave_root = read_string(f, n, "slave_root"),
            .slave_run_directory = read_string(f, n, "slave_run_directory"),
            .docker_registry = read_string(f, n, "docker_registry"),
        };
        if (!c->name) {
            json_file_warning(f, n, "a cluster without \"name\" is ignored");
            continue;
        }

        uint32_t i = 0;
        while (i < ret->n && strcmp(ret->v[i]->name, c->name) != 0) i++;
        if (i < ret->n) json_file_warning(f, n, "cluster \"%s\" is repeated; the last one is used", c->name);
        ret->v[i] = c;
        ret->n += i == ret->n;
    }
    return 0;
}
