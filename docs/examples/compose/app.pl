# Counts the requests for /visit in PostgreSQL and in Redis, and shows both counts for any path.
# Each visit also leaves a file, as an upload would.
use strict;
use IO::Socket::INET;

sub postgres {
    open my $psql, '-|', 'psql', '-qAt', $ENV{DATABASE_URL}, map { ('-c', $_) } @_ or die "psql: $!\n";
    my $count = <$psql>;
    close $psql or die "PostgreSQL is unavailable\n";
    return $count + 0;
}

sub redis {
    my $redis = IO::Socket::INET->new($ENV{REDIS_ADDRESS}) or die "Redis is unavailable\n";
    print $redis "@_\r\n";
    <$redis> =~ /^:(\d+)/ or die "Redis is not ready\n";
    return $1;
}

sub page {
    my ($visits) = @_;
    my $rows = postgres('set client_min_messages = error', 'create table if not exists visits (at timestamp)',
                        "insert into visits select now() from generate_series(1, $visits)", 'select count(*) from visits');
    if ($visits) {
        open my $upload, '>', "/srv/uploads/visit-$rows" or die "upload: $!\n";
    }
    return "PostgreSQL: $rows, Redis: " . redis('INCRBY', 'visits', $visits) . "\n";
}

$SIG{PIPE} = 'IGNORE';
$SIG{$_} = sub { exit } for 'INT', 'TERM';  # the first process of a container has no default handlers
my $server = IO::Socket::INET->new(LocalPort => 8000, Listen => 16, ReuseAddr => 1) or die "listen: $!\n";
while (my $client = $server->accept) {
    my $request = do { local $/ = "\r\n\r\n"; <$client> };
    my $page = eval { page($request =~ m{^GET /visit } ? 1 : 0) };
    print $client $page ? "HTTP/1.0 200 OK\r\n\r\n$page" : "HTTP/1.0 503 Service Unavailable\r\n\r\n$@";
}
