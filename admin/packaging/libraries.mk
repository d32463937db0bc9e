# Where the libraries are, and which Debian packages provide those that differ between systems.
PKG_CONFIG ?= pkg-config
# check-libraries reports what is missing; targets such as `deps` must work without it.
pkg_config = $(shell $(PKG_CONFIG) $(1) 2>/dev/null)

# Debian 12 ships llhttp only as source files.
ifeq ($(call pkg_config,--modversion libllhttp),)
ifneq ($(wildcard /usr/share/include/llhttp/llhttp.h),)
LLHTTP_ARCHIVE := $(B)/libllhttp.a
endif
endif
# install-packages takes the first of these that apt offers.
PKG_LLHTTP := $(if $(LLHTTP_ARCHIVE)$(call pkg_config,--modversion libllhttp),,libllhttp-dev,node-llhttp)

# ZooKeeper has no pkg-config file. Its two development packages conflict but have the same headers, so if the
# multi-threaded one is installed, the build uses that with the single-threaded runtime library.
ifeq ($(wildcard /usr/lib/*/libzookeeper_mt.so),)
PKG_ZOOKEEPER := libzookeeper-st-dev
ZOOKEEPER_LIBS ?= -lzookeeper_st
else
PKG_ZOOKEEPER := libzookeeper-st2
ZOOKEEPER_LIBS ?= -l:libzookeeper_st.so.2
endif
# The flavours of libcurl conflict too, and any of them will do.
PKG_CURL := $(if $(wildcard /usr/include/*/curl/curl.h),,libcurl4-openssl-dev)

PC_SERVER := libuv libprotobuf-c lmdb libcjson libpcre2-8 yaml-0.1 libdeflate libisal zlib openssl krb5-gssapi libsystemd ldns \
    libarchive libzstd sqlite3 $(if $(LLHTTP_ARCHIVE),,libllhttp)
PC_CLIENT := libcurl libcrypto libuv libcjson yaml-0.1 zlib libisal
LIBRARY_CPPFLAGS := $(if $(LLHTTP_ARCHIVE),-I/usr/share/include/llhttp) $(call pkg_config,--cflags $(PC_SERVER) $(PC_CLIENT))
LDLIBS := $(call pkg_config,--libs $(PC_SERVER)) $(ZOOKEEPER_LIBS) -lpthread -lm
LDLIBS_client := $(call pkg_config,--libs $(PC_CLIENT)) $(ZOOKEEPER_LIBS) -lm
LDLIBS_volume := $(call pkg_config,--libs libcurl libarchive libcrypto libisal sqlite3) -lm
