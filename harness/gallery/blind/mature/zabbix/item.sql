-- The preset host would poll an agent, which the documented file starts only with a profile.
update hosts set status = 1 where host = 'Zabbix server';

-- The load sends to a trapper item (type 2) for short texts (value_type 1).
insert into hosts (hostid, host, name) values (900000, 'gallery', 'gallery');
insert into hosts_groups (hostgroupid, hostid, groupid) values (900000, 900000, 2);
insert into items (itemid, hostid, name, key_, type, value_type) values (900000, 900000, 'Load', 'load', 2, 1);
insert into item_rtdata (itemid) values (900000);

-- It reads with the API token of 64 ones.
insert into token (tokenid, name, userid, token) values (1, 'load', 1, encode(sha512(repeat('1', 64)::bytea), 'hex'));
