-- What the presets say about an event (conf/preset_fields.h), as parts (admin/sql.h). All are about a row f with the
-- columns provider, endpoint, event_type and payload.
--
-- preset_parts.c writes these parts from the presets. Each field is a text, or null if the event lacks it.
-- chosen: preset_customer preset_customer_email preset_object_id preset_amount preset_currency
-- The value of the key amount_unit, and whether the provider's preset has any field at all.
-- chosen: preset_amount_unit preset_has_fields

-- name: fields_customer
-- The customer's id. An object or a list in its place is no id, and WooCommerce gives all guests the id 0.
(SELECT id FROM (SELECT :preset_customer OFFSET 0) AS found (id) WHERE id NOT IN ('', '0') AND left(id, 1) NOT IN ('{', '['))

-- name: fields_customer_key
-- The customer, as a JSON array in a text; null without one. An id counts only at its endpoint, because two shops or two
-- accounts may have the same ids.
(SELECT jsonb_build_array(f.provider, f.endpoint, id)::text FROM (SELECT :fields_customer OFFSET 0) AS customer (id) WHERE id IS NOT NULL)

-- name: fields_iso_decimals
-- The number of decimals that ISO 4217 gives the column "currency".
CASE WHEN currency = ANY ('{BIF,CLP,DJF,GNF,ISK,JPY,KMF,KRW,PYG,RWF,UGX,UYI,VND,VUV,XAF,XOF,XPF}') THEN 0
     WHEN currency = ANY ('{BHD,IQD,JOD,KWD,LYD,OMR,TND}') THEN 3
     WHEN currency = ANY ('{CLF,UYW}') THEN 4
     WHEN currency ~ '^[A-Z]{3}$' THEN 2 END

-- name: fields_major_amount
-- The column "amount", a text in the column "unit", as an exact decimal number in major units. It is null for anything
-- that cannot be converted with certainty. A product with a power of ten keeps exactly that many decimals.
CASE WHEN unit = 'major'
     THEN CASE WHEN amount ~ '^-?[0-9]{1,30}(\.[0-9]{1,18})?$' THEN amount::numeric END
     WHEN amount !~ '^-?[0-9]{1,30}$' OR :fields_iso_decimals IS NULL
     THEN NULL
     WHEN unit = 'cents'
     THEN CASE WHEN :fields_iso_decimals = 2 THEN amount::numeric * 0.01 END
     WHEN strpos(unit, currency || '=') > 0
     THEN amount::numeric * ('1e-' || substr(unit, strpos(unit, currency || '=') + length('XXX='), 1))::numeric
     ELSE amount::numeric * ('1e-' || :fields_iso_decimals)::numeric END

-- name: fields_of_event
-- A lateral relation with the customer, object, amount and currency of the event e. "#> '{}'" unpacks a large payload
-- once, instead of once for each path.
(SELECT customer, CASE WHEN left(object, 1) NOT IN ('{', '[') THEN object END AS object, :fields_major_amount AS amount,
        CASE WHEN amount IS NOT NULL THEN currency END AS currency
   FROM (SELECT :fields_customer AS customer, :preset_object_id AS object, :preset_amount AS amount,
                upper(:preset_currency) AS currency, :preset_amount_unit AS unit
           FROM (SELECT f.provider, f.event_type, f.payload #> '{}' AS payload FROM webhook_inbox AS f
                  WHERE (f.provider, f.endpoint, f.event_id) = (e.provider, e.endpoint, e.event_id) AND :preset_has_fields
                 OFFSET 0) AS f
         OFFSET 0) AS found)
