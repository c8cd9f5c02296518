<?php

// A persistent object cache for wp-content/object-cache.php, with a file for each key.

function wp_cache_init(): void
{
    $GLOBALS['wp_object_cache'] = new FileCache();
}

class FileCache
{
    public int $site = 1;
    public array $globalGroups = [];

    private function path(int|string $key, string $group): string
    {
        $site = in_array($group, $this->globalGroups) ? 0 : $this->site;
        return app_file('cache/' . md5(($group ?: 'default') . ":$site:$key"));
    }

    public function get(int|string $key, string $group, bool $force, ?bool &$found): mixed
    {
        $found = file_exists($this->path($key, $group));
        return $found ? unserialize(file_get_contents($this->path($key, $group))) : false;
    }

    public function set(int|string $key, mixed $value, string $group): bool
    {
        return (bool) file_put_contents($this->path($key, $group), serialize($value));
    }

    public function add(int|string $key, mixed $value, string $group): bool
    {
        return !file_exists($this->path($key, $group)) && $this->set($key, $value, $group);
    }

    public function delete(int|string $key, string $group): bool
    {
        return file_exists($this->path($key, $group)) && unlink($this->path($key, $group));
    }

    public function flush(): bool
    {
        return !in_array(false, array_map('unlink', glob(app_file('cache/*'))));
    }
}

function wp_cache_get(int|string $key, string $group = '', bool $force = false, ?bool &$found = null): mixed
{
    return $GLOBALS['wp_object_cache']->get($key, $group, $force, $found);
}

function wp_cache_set(int|string $key, mixed $value, string $group = ''): bool
{
    return $GLOBALS['wp_object_cache']->set($key, $value, $group);
}

function wp_cache_add(int|string $key, mixed $value, string $group = ''): bool
{
    return $GLOBALS['wp_object_cache']->add($key, $value, $group);
}

function wp_cache_delete(int|string $key, string $group = ''): bool
{
    return $GLOBALS['wp_object_cache']->delete($key, $group);
}

function wp_cache_flush(): bool
{
    return $GLOBALS['wp_object_cache']->flush();
}

function wp_cache_switch_to_blog(int $site): void
{
    $GLOBALS['wp_object_cache']->site = $site;
}

function wp_cache_add_global_groups(array $groups): void
{
    $GLOBALS['wp_object_cache']->globalGroups = [...$GLOBALS['wp_object_cache']->globalGroups, ...$groups];
}

function wp_cache_close(): void
{
}

function wp_cache_add_non_persistent_groups(): void
{
}
